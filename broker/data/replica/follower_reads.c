#include "broker/data/replica/follower_reads.h"
#include "broker/data/replica/partitions_internal.h"

enum {
    /* About 3 MB. Java and librdkafka ask the leader again every five minutes, so this is enough for
     * consumers with 150,000 partitions in all on each loop. */
    REDIRECTS_MAX = 30000,
    /* For how long a consumer counts as present after a read or a redirect. That covers the time between two
     * fetches, and the time to connect and log in. */
    PRESENCE_MS = 5000,
    RETURNS_MAX = 2, /* rule 1 of follower_reads.h */
};

struct redirect_key {
    struct partition_id partition;
    uint8_t ip[16];
    uint32_t port;
};
static_assert(sizeof(struct redirect_key) == 40, "no padding, so that its bytes can be the key of a map");

struct redirect {
    struct redirect_key key;
    int64_t offset;
    int64_t expires_ms;
    int returns; /* how often the consumer has come back with the same offset */
};

/* ---- choosing a follower ---- */

/* Returns true if the consumer can read from the follower, as far as the leader knows. A follower that isn't
 * `proposed` is about to leave the ISR. */
static bool can_serve(const struct replica *f, const struct consumer_in_rack *consumer)
{
    const bool is_in_sync = f->in_isr && f->proposed && f->active;
    const bool has_offset = f->start >= 0 && f->start <= consumer->offset && consumer->offset <= f->end;
    const bool is_accepted = f->reports_consumers || consumer->accepts_any_follower;

    return is_in_sync && has_offset && is_accepted;
}

static bool is_in_rack(const struct partition *p, int32_t broker, struct slice rack)
{
    const struct image_broker *b = image_broker(p->all->owner->image, broker);

    return b && slice_eq(b->reg.rack, rack);
}

/* Returns -1 if the leader is in the consumer's rack itself, or if no follower there can serve. */
static int32_t choose_follower(const struct partition *p, const struct consumer_in_rack *consumer)
{
    const struct replica *best = NULL;

    if (is_in_rack(p, p->rep.self, consumer->rack))
        return -1;
    for (const struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++) {
        const bool is_better = !best || f->end > best->end;

        if (is_better && can_serve(f, consumer) && is_in_rack(p, f->id, consumer->rack))
            best = f;
    }
    return best ? best->id : -1;
}

/* ---- remembering redirects ---- */

static struct slice key_bytes(const struct redirect_key *key)
{
    return slice_of(key, sizeof(*key));
}

/* The map has the redirects in the order in which they expire. */
static void forget_redirects(struct partitions *ps, int64_t until_ms)
{
    struct map *redirects = &ps->follower_reads.redirects;

    map_each (struct redirect, r, redirects) {
        if (r->expires_ms > until_ms)
            return;
        heap_free(ps->heap, map_remove(redirects, key_bytes(&r->key)));
    }
}

/* Counts the consumer's return for rule 1 of follower_reads.h, or else remembers a new redirect. Returns NULL
 * if there is no room for that. */
static const struct redirect *track_redirect(struct partition *p, const struct consumer_in_rack *consumer)
{
    struct map *redirects = &p->all->follower_reads.redirects;
    struct redirect_key key = {.partition = p->id, .port = consumer->peer.port};
    const int64_t now_ms = partitions_now_ms(p->all);

    memcpy(key.ip, consumer->peer.ip, sizeof(key.ip));
    forget_redirects(p->all, now_ms);
    struct redirect *r = map_get(redirects, key_bytes(&key));

    if (!r && redirects->count >= REDIRECTS_MAX)
        return NULL;
    if (r && r->returns == RETURNS_MAX)
        return r;
    const int returns = r && r->offset == consumer->offset ? r->returns + consumer->is_new_request : 0;

    if (r)
        map_remove(redirects, key_bytes(&key));
    else
        r = heap_alloc(p->all->heap, sizeof(*r));
    *r = (struct redirect){.key = key,
                           .offset = consumer->offset,
                           .expires_ms = now_ms + REDIRECT_MEMORY_MS,
                           .returns = returns};
    map_put(redirects, key_bytes(&r->key), r);
    return r;
}

int32_t partition_redirect_consumer(struct partition *p, const struct consumer_in_rack *consumer)
{
    const int32_t follower = choose_follower(p, consumer);
    const struct redirect *r = follower >= 0 ? track_redirect(p, consumer) : NULL;

    if (!r || r->returns == RETURNS_MAX)
        return REDIRECT_NONE;
    if (r->returns > 0)
        return REDIRECT_UNDER_WAY;
    /* The follower must have the high watermark before the consumer arrives. Otherwise a consumer that reads
     * to the end would stop before records that were acknowledged already. */
    if (!partition_has_just_redirected(p))
        watchers_wake_followers(p);
    p->follower_reads.redirected_until_ms = partitions_now_ms(p->all) + PRESENCE_MS;
    return follower;
}

bool partition_has_just_redirected(const struct partition *p)
{
    return partitions_now_ms(p->all) < p->follower_reads.redirected_until_ms;
}

/* ---- a follower's consumers ---- */

/* A slow follower keeps its consumers while it is in the ISR. The high watermark waits for that follower, so
 * the leader has hardly any more records to give. A follower that is cut off from the leader may be cut off
 * from the controllers too, and then doesn't learn that it has left the ISR. */
bool partition_keeps_up_with_leader(const struct partition *p)
{
    return p->rep.in_isr && !fetchers_is_failing(p);
}

void partition_note_consumer(struct partition *p)
{
    p->follower_reads.read_until_ms = partitions_now_ms(p->all) + PRESENCE_MS;
}

/* A consumer with a fetch session doesn't read an idle partition, but watches it. */
bool partition_has_consumers(const struct partition *p)
{
    return partitions_now_ms(p->all) < p->follower_reads.read_until_ms || watchers_has_consumers(p);
}

/* ---- start and stop ---- */

void follower_reads_init(struct partitions *ps, uint64_t seed)
{
    map_init(&ps->follower_reads.redirects, ps->heap, seed);
}

void follower_reads_drop(struct partitions *ps)
{
    forget_redirects(ps, INT64_MAX);
    map_drop(&ps->follower_reads.redirects);
}
