#include "net/own_address.h"
#include "base/text/ip.h"

bool is_own_address(struct io *io, const struct addr *at)
{
    struct addr from;

    if (addr_local_for_peer(io, at, &from) != E_OK)
        return false;
    return memcmp(from.ip, at->ip, sizeof(from.ip)) == 0 || ip_is_loopback(from.ip);
}
