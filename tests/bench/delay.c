/* Delays IP packets on a kernel without netem: what is routed into a TUN device comes out of it later, in the same order.
 *
 *   delay DEVICE
 *
 * Each line of its input is a new delay in microseconds. It prints an empty line when the device exists and after each change, and ends
 * with its input. The device takes TCP's segments in bundles, as a network card does, so a fast connection costs few system calls. */
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

enum { NS_PER_US = 1000, NS_PER_S = 1000 * 1000 * 1000, PACKET_MAX = 128 * 1024 };

struct packet {
    STAILQ_ENTRY(packet) link;
    int64_t due_ns;
    size_t len;
    char bytes[];
};
STAILQ_HEAD(packets, packet);

static int64_t now_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

static int open_device(const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
    int fd = open("/dev/net/tun", O_RDWR);

    snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0 || ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) < 0)
        err(1, "%s", name);
    return fd;
}

static void receive_packet(int device, struct packets *queue, int64_t delay_ns)
{
    static char bytes[PACKET_MAX];
    ssize_t len = read(device, bytes, sizeof(bytes));
    struct packet *p = len < 0 ? NULL : malloc(sizeof(*p) + (size_t)len);

    if (!p)
        err(1, "receive");
    *p = (struct packet){.due_ns = now_ns() + delay_ns, .len = (size_t)len};
    memcpy(p->bytes, bytes, p->len);
    STAILQ_INSERT_TAIL(queue, p, link);
}

/* Returns how long to wait for the next packet's time. */
static struct timespec send_due_packets(int device, struct packets *queue)
{
    struct packet *p;

    while ((p = STAILQ_FIRST(queue))) {
        int64_t ns = p->due_ns - now_ns();

        if (ns > 0)
            return (struct timespec){.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};
        if (write(device, p->bytes, p->len) < 0)
            err(1, "send");
        STAILQ_REMOVE_HEAD(queue, link);
        free(p);
    }
    return (struct timespec){.tv_sec = 1};
}

int main(int argc, char **argv)
{
    enum { INPUT, DEVICE, FDS };
    struct pollfd fds[FDS] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.events = POLLIN}};
    struct packets queue = STAILQ_HEAD_INITIALIZER(queue);
    int64_t delay_ns = 0;
    char line[32];

    if (argc != 2)
        errx(2, "usage: delay DEVICE");
    fds[DEVICE].fd = open_device(argv[1]);
    setlinebuf(stdout);
    puts("");
    for (;;) {
        struct timespec wait = send_due_packets(fds[DEVICE].fd, &queue);

        if (ppoll(fds, FDS, &wait, NULL) < 0)
            err(1, "poll");
        if (fds[DEVICE].revents)
            receive_packet(fds[DEVICE].fd, &queue, delay_ns);
        if (fds[INPUT].revents) {
            if (!fgets(line, sizeof(line), stdin))
                return 0;
            delay_ns = atoll(line) * NS_PER_US;
            puts("");
        }
    }
}
