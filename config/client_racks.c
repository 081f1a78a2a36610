#include "config/client_racks.h"
#include "base/check.h"
#include "base/text/text.h"
#include "config/rows.h"

bool config_parse_rack_range(struct slice text, struct config_rack_range *out)
{
    struct slice range;

    if (!slice_cut(&text, '=', &range) || !text.p)
        return false;
    out->rack = slice_trim(text);
    return ip_range_parse(slice_trim(range), &out->range);
}

/* Returns true if `rack` has swallowed a further element, because the comma before that element is missing. */
static bool has_further_element(struct slice rack)
{
    struct slice part, word;

    if (rack.len > 0 && memchr(rack.p, '=', rack.len))
        return true;
    while (slice_cut(&rack, ';', &part))
        while (slice_cut(&part, ' ', &word))
            if (word.len > 0 && memchr(word.p, '/', word.len) && ip_range_parse(word, &(struct ip_range){0}))
                return true;
    return false;
}

static bool is_same_range(const struct ip_range *a, const struct ip_range *b)
{
    return a->bits == b->bits && ip_range_has(a, b->ip);
}

const char *config_find_rack_range_slip(struct config_list list, struct arena *a)
{
    struct config_rack_range *v = arena_array(a, struct config_rack_range, list.n);

    for (int i = 0; i < list.n; i++) {
        ASSERT(config_parse_rack_range(SLICE(list.v[i]), &v[i])); /* value.c has checked it */
        if (has_further_element(v[i].rack))
            return arena_printf(a, "the element %s has several ranges; separate them with commas", list.v[i]);
        for (int k = 0; k < i; k++)
            if (is_same_range(&v[k].range, &v[i].range) && !slice_eq(v[k].rack, v[i].rack))
                return arena_printf(a, "%s and %s give one range two racks", list.v[k], list.v[i]);
    }
    return NULL;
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

struct slice config_rack_of_range(const struct config *c, int i)
{
    return c->rack_ranges[i].rack;
}
