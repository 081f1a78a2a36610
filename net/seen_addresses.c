#include "net/seen_addresses.h"

static const int64_t KEEP_NS = (int64_t)SEEN_ADDRESS_MS * NS_PER_MS;

/* Returns the node's own slot, or else the slot that expires first. */
static struct seen_slot *choose_slot(struct seen_addresses *s, int32_t node)
{
    struct seen_slot *oldest = s->slots;

    for (struct seen_slot *p = s->slots; p < s->slots + SEEN_ADDRESSES_MAX; p++) {
        if (p->node == node)
            return p;
        if (p->until < oldest->until)
            oldest = p;
    }
    return oldest;
}

void seen_addresses_add(struct seen_addresses *s, const struct seen_address *a)
{
    struct seen_slot *p = choose_slot(s, a->node);
    uint64_t ip[2];

    if (ip_is_loopback(a->ip) || a->at + KEEP_NS <= p->until) /* The slot may have newer news. */
        return;
    memcpy(ip, a->ip, sizeof(ip));
    if (p->node != a->node || p->ip[0] != ip[0] || p->ip[1] != ip[1]) {
        p->changes++;
        p->node = a->node;
        p->ip[0] = ip[0];
        p->ip[1] = ip[1];
        p->changes++;
    }
    p->until = a->at + KEEP_NS;
}

/* Copies a slot to *out. Returns false if the entry has expired, or if another thread has changed the slot
 * meanwhile. */
static bool read_slot(const struct seen_slot *p, int64_t now, struct seen_address *out)
{
    const unsigned changes = p->changes;
    const uint64_t ip[2] = {p->ip[0], p->ip[1]};

    *out = (struct seen_address){.node = p->node, .at = p->until - KEEP_NS};
    memcpy(out->ip, ip, sizeof(ip));
    return now - out->at < KEEP_NS && changes % 2 == 0 && changes == p->changes;
}

int seen_addresses_list(const struct seen_addresses *s, int64_t now,
                        struct seen_address out[SEEN_ADDRESSES_MAX])
{
    int n = 0;

    for (int i = 0; i < SEEN_ADDRESSES_MAX; i++)
        n += read_slot(&s->slots[i], now, &out[n]);
    return n;
}

static bool find_node(const struct seen_addresses *s, int32_t node, int64_t now, struct seen_address *out)
{
    for (int i = 0; i < SEEN_ADDRESSES_MAX; i++)
        if (read_slot(&s->slots[i], now, out) && out->node == node)
            return true;
    return false;
}

bool seen_addresses_find_other(const struct seen_addresses *s, int32_t node, int64_t now,
                               const struct addr *resolved, int n, uint8_t ip[IP_BYTES])
{
    struct seen_address seen;

    if (!s || !find_node(s, node, now, &seen))
        return false;
    for (int i = 0; i < n; i++)
        if (memcmp(resolved[i].ip, seen.ip, IP_BYTES) == 0)
            return false;
    memcpy(ip, seen.ip, IP_BYTES);
    return true;
}
