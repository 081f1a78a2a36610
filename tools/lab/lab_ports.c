/* `weir lab start --port 0`: finds ports for labs that run side by side.
 *
 * The kernel can't choose them, because voters must know each other's ports, and a killed node needs its own
 * again. So a lab takes a block of ports below those that the kernel hands out. A block is taken while
 * anything listens in it: first this command, on the last port, and then any of the nodes. */
#include "tools/lab/lab.h"
#include "tools/node/local_ports.h"
#include <sys/socket.h>
#include <unistd.h>

enum { FIRST_PORT = 10000, BLOCKS = 80, BLOCK_PORTS = 125 };
static_assert(4 * LAB_NODES_MAX < BLOCK_PORTS, "a block has four ports for each node, and the last one");

uint16_t lab_reserve_ports(struct tool *t)
{
    for (int i = 0; i < BLOCKS; i++) {
        /* Labs begin at different blocks, so that the clients of a finished test rarely reach the next one's
         * cluster. */
        const int first = FIRST_PORT + (getpid() + i) % BLOCKS * BLOCK_PORTS;
        const int last = first + BLOCK_PORTS - 1;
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

uint16_t lab_take_free_ports(struct lab *lab)
{
    const uint16_t port = lab_reserve_ports(lab->t);

    lab->first_page_port = (uint16_t)(port + 2 * LAB_NODES_MAX);
    lab->first_registry_port = (uint16_t)(port + 3 * LAB_NODES_MAX);
    return port;
}
