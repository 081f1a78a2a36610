/* Tells a client's rack from the client's address, by the setting client.rack.ranges. Any thread may call
 * these functions. */
#pragma once
#include "base/text/ip.h"
#include "config/config.h"

/* Returns the rack of the smallest range that has `ip`. The result is empty if no range has `ip`, or if that
 * range names no rack. The result belongs to `c`, so copy it if it is needed after the loop's next config. */
struct slice config_client_rack(const struct config *c, const uint8_t ip[IP_BYTES]);
/* Returns what is surely a slip in a list of range=rack, or NULL. config_parse() accepts such a list, so a
 * value that the metadata already has stays in effect. */
const char *config_find_rack_range_slip(struct config_list list, struct arena *a);
/* Returns the rack of the setting's element `i`. The result may be empty, and belongs to `c`. */
struct slice config_rack_of_range(const struct config *c, int i);
