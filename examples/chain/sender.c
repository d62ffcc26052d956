/* An ordinary multicast sender, which knows nothing of Synod.
 *
 *     echo eur 108 | ./sender 239.0.0.2 20005
 *
 * Sends each line of its input once, on the loopback interface. Then it waits up to five seconds for an answer, and
 * prints it.
 */
#include <arpa/inet.h>
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

int main(int argc, char **argv) {
    if (argc != 3) errx(2, "usage: sender GROUP PORT");
    struct sockaddr_in group = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[2]))};
    if (!inet_aton(argv[1], &group.sin_addr)) errx(2, "%s is no address", argv[1]);

    struct in_addr loopback = {htonl(INADDR_LOOPBACK)};
    int udp = socket(AF_INET, SOCK_DGRAM, 0);
    if (udp < 0 || setsockopt(udp, IPPROTO_IP, IP_MULTICAST_IF, &loopback, sizeof loopback) < 0) err(1, "socket");

    char text[512];
    while (fgets(text, sizeof text, stdin)) {
        if (sendto(udp, text, strcspn(text, "\n"), 0, (struct sockaddr *)&group, sizeof group) < 0) err(1, "sendto");
        if (poll(&(struct pollfd){.fd = udp, .events = POLLIN}, 1, 5000) < 1) continue;
        int length = recv(udp, text, sizeof text, 0);
        if (length < 0) err(1, "recv");
        printf("%.*s\n", length, text);
        fflush(stdout);
    }
    return 0;
}
