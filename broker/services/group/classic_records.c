#include "broker/services/group/group_internal.h"
#include "proto/records/GroupMetadata.h"

/* A classic group in the log: one record has its generation, its members and their assignments. */

void classic_record_group(struct step *s, const struct group *g, bool members)
{
    struct GroupMetadataKey key = {.group = g->id};
    struct GroupMetadataValue value;
    int32_t n = 0;

    proto_defaults(&GroupMetadataValue_type, &value);
    value.current_state_timestamp = g->classic.state_since_ms;
    value.protocol = SLICE_NULL;
    value.leader = SLICE_NULL;
    if (members) {
        value.generation = g->classic.generation;
        value.protocol = g->classic.protocol;
        if (g->classic.protocol_type.p)
            value.protocol_type = g->classic.protocol_type;
        if (g->classic.leader)
            value.leader = g->classic.leader->id;
        PROTO_ARRAY_NEW(&s->fx->arena, GroupMetadataValue_MemberMetadata, value.members,
                        (int32_t)g->classic.members.count);
        map_each (struct member, m, &g->classic.members)
            value.members.v[n++] = (struct GroupMetadataValue_MemberMetadata){
                .member_id = m->id,
                .group_instance_id = m->instance_id,
                .client_id = m->client_id,
                .client_host = m->client_host,
                .rebalance_timeout = m->rebalance_timeout_ms,
                .session_timeout = m->session_timeout_ms,
                .subscription = group_member_metadata(m, g->classic.protocol),
                .assignment = m->assignment,
            };
    }
    group_record_add(s, GROUP_METADATA_RECORD, &key, 3, &value);
}

void classic_record_end(struct step *s, const struct group *g)
{
    struct GroupMetadataKey key = {.group = g->id};

    group_record_add(s, GROUP_METADATA_RECORD, &key, 0, NULL);
}

static void release_reserve(struct group *g)
{
    heap_free(g->heap, g->classic.reserve.p);
    g->classic.reserve = SLICE_NULL;
}

void classic_keep_reserve(struct group *g)
{
    if (!g || g->type != &classic_type)
        return;
    release_reserve(g);
    const size_t missing = growth_between(heap_used(g->heap), g->classic.stored_bytes);
    if (missing > 0)
        g->classic.reserve = slice_of(heap_resize(g->heap, NULL, missing), missing);
}

void classic_on_stored(struct group *g)
{
    release_reserve(g);
    g->classic.stored_bytes = heap_used(g->heap);
}

/* Replaces the state of the group `id` by that of its record, and keeps the group's offsets. A group with
 * members is loaded as Stable. The record is untrusted, so a member that it lists twice is added only
 * once. */
static enum err replay_group(struct groups *gs, struct slice id, const struct GroupMetadataValue *v)
{
    struct group *g = group_find(gs, id);

    if (v->members.n > 0 && (!v->protocol.p || v->protocol_type.len == 0))
        return E_MALFORMED;
    if (!g)
        g = group_new(gs, id, -1);
    group_clear(gs, g);
    g->classic.state = v->members.n > 0 ? GROUP_STABLE : GROUP_EMPTY;
    g->classic.generation = v->generation;
    g->classic.state_since_ms = stored_time(v->current_state_timestamp);
    if (v->protocol_type.len > 0)
        g->classic.protocol_type = heap_copy(g->heap, v->protocol_type);
    g->classic.protocol = heap_copy(g->heap, v->protocol);
    each (from, v->members) {
        member_protocol protocol = {.name = v->protocol, .metadata = from->subscription};
        const bool repeats_id = map_get(&g->classic.members, from->member_id);
        const bool repeats_instance_id =
            from->group_instance_id.p && map_get(&g->classic.static_members, from->group_instance_id);

        if (repeats_id || repeats_instance_id)
            continue;
        struct member *m =
            group_member_new(g, from->member_id, from->group_instance_id, from->client_id, from->client_host);
        group_member_protocols_set(g, m, &protocol, 1);
        group_member_assign(g, m, from->assignment);
        m->session_timeout_ms = from->session_timeout;
        /* Version 0 of the record has no rebalance timeout. */
        m->rebalance_timeout_ms =
            from->rebalance_timeout == -1 ? from->session_timeout : from->rebalance_timeout;
        group_member_add(g, m);
        if (v->leader.p && slice_eq(v->leader, m->id))
            g->classic.leader = m;
    }
    return E_OK;
}

enum err classic_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                        struct slice value)
{
    struct GroupMetadataKey k;
    struct GroupMetadataValue v;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);

    if (err)
        return err;
    if (!value.p) {
        struct group *g = group_find(gs, k.group);

        if (g && g->type == &classic_type)
            group_end(gs, g);
        return E_OK;
    }
    err = proto_record_value_read(row, value, &gs->scratch, &v);
    if (err)
        return err;
    return replay_group(gs, k.group, &v);
}
