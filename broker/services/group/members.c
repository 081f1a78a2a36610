#include "base/check.h"
#include "broker/services/group/group_internal.h"
#include "broker/services/step/java_hash.h"
#include "proto/schema/ConsumerProtocolSubscription.h"

/* The members of a classic group, and the protocol that they choose. */

/* ---- Protocols ---- */

struct member_protocols *member_protocols_copy(struct heap *heap, const member_protocol *v, int32_t n)
{
    size_t size = sizeof(struct member_protocols) + (size_t)n * sizeof(v[0]);

    for (int32_t i = 0; i < n; i++)
        size += v[i].name.len + v[i].metadata.len;
    struct member_protocols *p = heap_alloc(heap, size);
    p->n = n;
    uint8_t *to = (uint8_t *)(p->v + n);
    for (int32_t i = 0; i < n; i++) {
        p->v[i].name = slice_copy_to(to, v[i].name);
        to += v[i].name.len;
        p->v[i].metadata = slice_copy_to(to, v[i].metadata);
        to += v[i].metadata.len;
    }
    return p;
}

void votes_add(struct votes *votes, const struct member_protocols *p)
{
    if (!p)
        return;
    votes->members++;
    votes->scans++;
    each (protocol, *p) {
        struct slice name = protocol->name;
        struct protocol_votes *pv = map_get(&votes->protocols, name);

        if (!pv) {
            pv = heap_alloc(votes->protocols.heap, sizeof(*pv) + name.len);
            pv->name = slice_of(memcpy(pv->text, name.p, name.len), name.len);
            (void)map_put(&votes->protocols, pv->name, pv);
        }
        if (pv->counted != votes->scans)
            pv->members++;
        pv->counted = votes->scans;
    }
}

void votes_remove(struct votes *votes, const struct member_protocols *p)
{
    if (!p)
        return;
    votes->members--;
    votes->scans++;
    each (protocol, *p) {
        struct protocol_votes *pv = map_get(&votes->protocols, protocol->name);

        if (!pv || pv->counted == votes->scans) /* the member named it twice */
            continue;
        pv->counted = votes->scans;
        if (--pv->members == 0) {
            map_remove(&votes->protocols, pv->name);
            heap_free(votes->protocols.heap, pv);
        }
    }
}

bool votes_agree(const struct votes *votes, const member_protocol *v, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        const struct protocol_votes *pv = map_get(&votes->protocols, v[i].name);
        if ((pv ? pv->members : 0) == votes->members)
            return true;
    }
    return false;
}

bool group_supports_protocols(const struct group *g, struct slice protocol_type, const member_protocol *v,
                              int32_t n)
{
    if (g->classic.state == GROUP_EMPTY)
        return protocol_type.len > 0 && n > 0;
    return g->classic.protocol_type.p && slice_eq(g->classic.protocol_type, protocol_type) &&
           votes_agree(&g->classic.votes, v, n);
}

/* Returns true if the protocol `a` beats `b`, which may be NULL. */
static bool wins_vote(const struct protocol_votes *a, const struct protocol_votes *b)
{
    if (!b)
        return true;
    if (a->votes != b->votes)
        return a->votes > b->votes;
    return java_bucket(a->name) < java_bucket(b->name);
}

/* Each member votes for the first of its protocols that all members support. Ties are broken as in Kafka, by
 * the order of a Java HashMap. */
struct slice group_choose_protocol(struct group *g)
{
    const struct protocol_votes *best = NULL;

    map_each (struct protocol_votes, pv, &g->classic.votes.protocols)
        pv->votes = 0;
    map_each (struct member, m, &g->classic.members) {
        each (protocol, *m->protocols) {
            struct protocol_votes *pv = map_get(&g->classic.votes.protocols, protocol->name);
            if (pv->members == g->classic.members.count) {
                pv->votes++;
                break;
            }
        }
    }
    map_each (struct protocol_votes, pv, &g->classic.votes.protocols)
        if (pv->votes > 0 && wins_vote(pv, best))
            best = pv;
    return best ? best->name : SLICE_NULL;
}

/* ---- Members ---- */

struct member *group_member_new(struct group *g, struct slice id, struct slice instance_id,
                                struct slice client_id, struct slice client_host)
{
    struct member *m = heap_alloc(g->heap, sizeof(*m));

    m->id = heap_copy(g->heap, id);
    m->instance_id = heap_copy(g->heap, instance_id);
    m->client_id = heap_copy(g->heap, client_id.p ? client_id : SLICE(""));
    m->client_host = heap_copy(g->heap, client_host.p ? client_host : SLICE(""));
    m->assignment = heap_copy(g->heap, SLICE(""));
    m->deadline = NEVER;
    return m;
}

void group_member_add(struct group *g, struct member *m)
{
    votes_add(&g->classic.votes, m->protocols);
    ASSERT(!map_put(&g->classic.members, m->id, m));
    if (m->instance_id.p)
        ASSERT(!map_put(&g->classic.static_members, m->instance_id, m));
    if (!g->classic.leader)
        g->classic.leader = m;
}

void group_member_remove(struct group *g, struct member *m)
{
    uint32_t first = 0;

    ASSERT(!m->join && !m->sync);
    votes_remove(&g->classic.votes, m->protocols);
    map_remove(&g->classic.members, m->id);
    if (m->instance_id.p)
        map_remove(&g->classic.static_members, m->instance_id);
    if (g->classic.leader == m)
        g->classic.leader = map_next(&g->classic.members, &first);
    if (m->sync_pending)
        g->classic.sync_pending--;
    heap_free(g->heap, m->id.p);
    heap_free(g->heap, m->instance_id.p);
    heap_free(g->heap, m->client_id.p);
    heap_free(g->heap, m->client_host.p);
    heap_free(g->heap, m->assignment.p);
    heap_free(g->heap, m->protocols);
    heap_free(g->heap, m);
}

void group_member_rename(struct group *g, struct member *m, struct slice id)
{
    map_remove(&g->classic.members, m->id);
    heap_free(g->heap, m->id.p);
    m->id = heap_copy(g->heap, id);
    ASSERT(!map_put(&g->classic.members, m->id, m));
}

void group_member_protocols_set(struct group *g, struct member *m, const member_protocol *v, int32_t n)
{
    struct member_protocols *new = member_protocols_copy(g->heap, v, n);

    if (m->protocols) { /* else the member is new, and group_member_add() follows */
        /* Add before removing, so that the votes of a protocol that stays aren't freed and allocated
         * again. */
        votes_add(&g->classic.votes, new);
        votes_remove(&g->classic.votes, m->protocols);
    }
    heap_free(g->heap, m->protocols);
    m->protocols = new;
}

bool member_protocols_same(const struct member_protocols *p, const member_protocol *v, int32_t n)
{
    if (p->n != n)
        return false;
    for (int32_t i = 0; i < n; i++)
        if (!slice_eq(p->v[i].name, v[i].name) || !slice_eq(p->v[i].metadata, v[i].metadata))
            return false;
    return true;
}

struct slice group_member_metadata(const struct member *m, struct slice protocol)
{
    each (supported, *m->protocols)
        if (slice_eq(supported->name, protocol))
            return supported->metadata;
    return SLICE("");
}

void group_member_assign(struct group *g, struct member *m, struct slice assignment)
{
    heap_free(g->heap, m->assignment.p);
    m->assignment = heap_copy(g->heap, assignment);
}

int32_t group_rebalance_timeout(const struct group *g)
{
    int32_t most = 0;

    map_each (struct member, m, &g->classic.members)
        most = max(most, m->rebalance_timeout_ms);
    return most;
}

/* ---- What the members of a `consumer` group subscribe to ---- */

/* Adds the topics of one member's subscription to the set `topics`. Returns false if the subscription can't
 * be decoded. The metadata begins with a 2-byte version. Every version begins with the topics, so all are
 * read as version 0. */
static bool add_subscribed_topics(struct arena *arena, struct slice metadata, struct map *topics)
{
    struct ConsumerProtocolSubscription in;
    size_t used;

    if (metadata.len < 2 || proto_decode_from_client(&ConsumerProtocolSubscription_type, 0,
                                                     slice_of(metadata.p + 2, metadata.len - 2), arena,
                                                     NESTED_ELEMENTS_MAX, &in, &used))
        return false;
    each_value (topic, in.topics)
        (void)map_put(topics, topic, topics);
    return true;
}

bool group_collect_subscribed_topics(const struct group *g, struct arena *arena, struct map *topics)
{
    if (!g->classic.protocol_type.p || !slice_eq(g->classic.protocol_type, SLICE("consumer")))
        return false;
    if (g->classic.members.count > 0 && !g->classic.protocol.p)
        return false;
    map_each (struct member, m, &g->classic.members)
        if (!add_subscribed_topics(arena, group_member_metadata(m, g->classic.protocol), topics))
            return false;
    return true;
}
