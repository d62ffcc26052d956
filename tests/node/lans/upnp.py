"""The two ends of tests/node/lans/upnp.rs. Both hosts are 192.168.1.10, at different sites."""

import http.client
import http.server
import queue
import re
import socket
import socketserver
import sys
import threading
import time
import urllib.parse

OWN = "192.168.1.10"
SSDP = ("239.255.255.250", 1900)
SERVICE = "urn:schemas-upnp-org:service:AVTransport:1"
DESCRIPTION = f"<root xmlns='urn:schemas-upnp-org:device-1-0'><URLBase>http://{OWN}/</URLBase></root>"
FILES = {
    "/root.xml": DESCRIPTION,
    "/saved/root.xml": DESCRIPTION,
    "/saved/answer.xml": f"<s:Envelope xmlns:u='{SERVICE}'>http://{OWN}/</s:Envelope>",
    "/plan.svg": f"<svg>http://{OWN}/</svg>",
    "/notes.docx": f"PK\x03\x04<t>http://{OWN}/</t>",
    "/song": "la la la",
}
events: queue.Queue[tuple[str, str]] = queue.Queue()


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, text: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/xml")
        self.end_headers()
        self.wfile.write(text.encode())

    def body(self) -> str:
        return self.rfile.read(int(self.headers["Content-Length"])).decode()

    def do_GET(self) -> None:
        self.answer(FILES[self.path])

    def do_POST(self) -> None:
        self.answer(self.body().encode().hex())

    def do_NOTIFY(self) -> None:
        events.put((self.headers["Host"], self.body()))
        self.answer("")


def find(pattern: str, text: str) -> str:
    return str(re.findall(pattern, text)[0])


def ask(url: str, method: str = "GET", body: str | None = None, **headers: str) -> str:
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc)
    connection.request(method, parts.path, body, headers)
    answer = connection.getresponse()
    assert answer.status == 200, (url, answer.status, answer.read())
    return answer.read().decode()


def announced(kind: str) -> str:
    """Only listens, so that the box first hears of this host by its requests."""
    with socket.socket(type=socket.SOCK_DGRAM) as member:
        member.bind(SSDP)
        member.setsockopt(0, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(SSDP[0]) + bytes(4))
        print("listening for", kind)
        while kind not in (text := member.recv(2000).decode()):
            pass
        return find(r"(?i)location: *(\S+)", text)


def store() -> None:
    sender = socket.socket(type=socket.SOCK_DGRAM)
    while True:
        sender.sendto(f"NOTIFY * HTTP/1.1\r\nNT: store\r\nLOCATION: http://{OWN}:8000/root.xml\r\n\r\n".encode(), SSDP)
        time.sleep(0.2)


def download() -> None:
    location = announced("store")
    alias = find("//(.*?):", location)
    for path, text in FILES.items():
        url = urllib.parse.urljoin(location, path)
        assert ask(url) == (text.replace(OWN, alias) if url == location else text), path
        sent = text.replace(OWN, alias)
        assert ask(url, "POST", sent, **{"Content-Type": "text/xml"}) == sent.encode().hex(), path
    # The answer to this action is no document, and is longer than one read.
    assert ask(location, "POST", "x" * 500_000, SOAPAction=f"{SERVICE}#Play") == "78" * 500_000


def cast() -> None:
    location = announced("MediaRenderer")
    service = next(part for part in ask(location).split("<service>") if SERVICE in part)
    control, subscribe = (
        urllib.parse.urljoin(location, find(f"<{name}>(.*?)<", service)) for name in ("controlURL", "eventSubURL")
    )

    def act(name: str, arguments: str) -> str:
        body = (
            '<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>'
            f'<u:{name} xmlns:u="{SERVICE}"><InstanceID>0</InstanceID>{arguments}</u:{name}></s:Body></s:Envelope>'
        )
        return ask(control, "POST", body, SOAPAction=f'"{SERVICE}#{name}"', **{"Content-Type": "text/xml"})

    ask(subscribe, "SUBSCRIBE", CALLBACK=f"<http://{OWN}:8000/events>", NT="upnp:event")
    assert events.get()[0] == f"{OWN}:8000"
    song = f"http://{OWN}:8000/song"
    act("SetAVTransportURI", f"<CurrentURI>{song}</CurrentURI><CurrentURIMetaData></CurrentURIMetaData>")
    while "/song" not in (event := events.get()[1]):
        pass
    assert song in event, event
    assert song in act("GetMediaInfo", "")
    act("Play", "<Speed>1</Speed>")


threading.Thread(target=socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever, daemon=True).start()
for step in sys.argv[1:]:
    {"store": store, "download": download, "cast": cast}[step]()
    print("finished", step)
threading.Event().wait()
