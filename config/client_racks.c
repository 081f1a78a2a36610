#include "config/client_racks.h"
#include "base/check.h"
#include "config/rows.h"

bool config_parse_rack_range(struct slice text, struct config_rack_range *out)
{
    struct slice range;

    if (!slice_cut(&text, '=', &range) || !text.p)
        return false;
    out->rack = slice_trim(text);
    return ip_range_parse(slice_trim(range), &out->range);
}

void config_resolve_client_racks(struct config *c)
{
    const struct config_list given = config_list(c, C_client_rack_ranges);

    c->rack_ranges = arena_array(&c->arena, struct config_rack_range, given.n);
    for (int i = 0; i < given.n; i++)
        ASSERT(config_parse_rack_range(SLICE(given.v[i]), &c->rack_ranges[i])); /* value.c has checked it */
}

struct slice config_client_rack(const struct config *c, const uint8_t ip[IP_BYTES])
{
    const int n = config_list(c, C_client_rack_ranges).n;
    const struct config_rack_range *best = NULL;

    for (int i = 0; i < n; i++) {
        const struct config_rack_range *one = &c->rack_ranges[i];
        const bool is_smaller = !best || one->range.bits > best->range.bits;

        if (is_smaller && ip_range_has(&one->range, ip))
            best = one;
    }
    return best ? best->rack : SLICE("");
}
