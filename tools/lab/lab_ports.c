/* `weir lab start --port 0`: finds ports for labs that run side by side.
 *
 * The kernel can't choose them, because voters must know each other's ports, and a killed node needs its own again. So a lab takes a
 * block of ports below those that the kernel hands out. A block is taken while anything listens in it: first this command, on the
 * last port, and then any of the nodes. */
#include "tools/lab/lab.h"
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FIRST_PORT = 10000, BLOCKS = 100, BLOCK_PORTS = 100 };
_Static_assert(3 * LAB_NODES_MAX < BLOCK_PORTS, "a block has three ports for each node, and the last one");

/* Returns a socket, or -1 if something listens on the port. Until it listens itself, the socket keeps no node from the port. */
static int bind_port(int port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
        bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0)
        return fd;
    close(fd);
    return -1;
}

static bool are_ports_free(int first, int end)
{
    for (int port = first; port < end; port++) {
        const int fd = bind_port(port);

        if (fd < 0)
            return false;
        close(fd);
    }
    return true;
}

uint16_t lab_reserve_ports(struct tool *t)
{
    for (int i = 0; i < BLOCKS; i++) {
        /* Labs begin at different blocks, so that the clients of a finished test rarely reach the next one's cluster. */
        const int first = FIRST_PORT + (getpid() + i) % BLOCKS * BLOCK_PORTS, last = first + BLOCK_PORTS - 1;
        const int reservation = bind_port(last);

        if (reservation < 0)
            continue;
        if (listen(reservation, 1) == 0 && are_ports_free(first, last))
            return (uint16_t)first; /* the reservation stays open until the command ends */
        close(reservation);
    }
    tool_fail(t, "no block of %d ports from %d to %d is free: stop other labs, or choose a --port",
              BLOCK_PORTS, FIRST_PORT, FIRST_PORT + BLOCKS * BLOCK_PORTS - 1);
    return 0;
}
