/* Tells a client's rack from the client's address, by the setting client.rack.ranges. Any thread may call
 * this function. */
#pragma once
#include "base/text/ip.h"
#include "config/config.h"

/* Returns the rack of the smallest range that has `ip`. The result is empty if no range has `ip`, or if that
 * range names no rack. The result belongs to `c`, so copy it if it is needed after the loop's next config. */
struct slice config_client_rack(const struct config *c, const uint8_t ip[IP_BYTES]);
