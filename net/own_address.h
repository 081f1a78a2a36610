/* Tells whether an IP address belongs to this machine, by asking the kernel for the route to the address. No
 * packet is sent. Any thread may call it. */
#pragma once
#include "base/io.h"

bool is_own_address(struct io *io, const struct addr *at);
