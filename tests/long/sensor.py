"""A sender that knows nothing of Synod: sensor.py SENT ANSWERED

It multicasts the numbers from 1 on, 50 a second and each once, whether or not they are answered. It adds each number to
the file SENT after it has sent it, and each answer to the file ANSWERED.
"""

import itertools
import socket
import sys
import threading
import time


def note_answers() -> None:
    with open(sys.argv[2], "w", buffering=1) as answered:
        while True:
            print(udp.recv(64).decode(), file=answered)


udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
udp.bind(("127.0.0.1", 0))
threading.Thread(target=note_answers, daemon=True).start()
with open(sys.argv[1], "w", buffering=1) as sent:
    for number in itertools.count(1):
        udp.sendto(str(number).encode(), ("239.0.0.2", 20005))
        print(number, file=sent)
        time.sleep(0.02)
