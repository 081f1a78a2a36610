#include "broker/group/group_internal.h"

/* A classic group in the log: one record has its generation, its members and their assignments. */

void classic_record(struct step *s, const struct group *g, bool members)
{
    struct GroupMetadataKey key = {.group = g->id};
    struct GroupMetadataValue value;
    int32_t n = 0;

    proto_defaults(&GroupMetadataValue_type, &value);
    value.current_state_timestamp = g->state_since_ms;
    value.protocol = SLICE_NULL;
    value.leader = SLICE_NULL;
    if (members) {
        value.generation = g->generation;
        value.protocol = g->protocol;
        if (g->protocol_type.p)
            value.protocol_type = g->protocol_type;
        if (g->leader)
            value.leader = g->leader->id;
        PROTO_ARRAY_NEW(&s->fx->arena, GroupMetadataValue_MemberMetadata, value.members,
                        (int32_t)g->members.count);
        map_each (struct member, m, &g->members)
            value.members.v[n++] = (struct GroupMetadataValue_MemberMetadata){
                .member_id = m->id,
                .group_instance_id = m->instance_id,
                .client_id = m->client_id,
                .client_host = m->client_host,
                .rebalance_timeout = m->rebalance_timeout_ms,
                .session_timeout = m->session_timeout_ms,
                .subscription = group_member_metadata(m, g->protocol),
                .assignment = m->assignment,
            };
    }
    group_record_add(s, GROUP_METADATA_RECORD, &key, 3, &value);
}

enum err classic_replay(struct groups *gs, struct slice id, const struct GroupMetadataValue *v)
{
    struct group *g = group_find(gs, id);

    if (v->members.n > 0 && (!v->protocol.p || v->protocol_type.len == 0))
        return E_MALFORMED;
    if (!g)
        g = group_new(gs, id, -1);
    classic_drop(g);
    consumer_drop(gs, g);
    g->state = v->members.n > 0 ? GROUP_STABLE : GROUP_EMPTY;
    g->generation = v->generation;
    g->state_since_ms = stored_time(v->current_state_timestamp);
    if (v->protocol_type.len > 0)
        g->protocol_type = heap_copy(g->heap, v->protocol_type);
    g->protocol = heap_copy(g->heap, v->protocol);
    for (int32_t i = 0; i < v->members.n; i++) {
        const struct GroupMetadataValue_MemberMetadata *from = &v->members.v[i];
        member_protocol protocol = {.name = v->protocol, .metadata = from->subscription};
        struct member *m;
        if (map_get(&g->members, from->member_id) ||
            (from->group_instance_id.p && map_get(&g->static_members, from->group_instance_id)))
            continue;
        m = group_member_new(g, from->member_id, from->group_instance_id, from->client_id, from->client_host);
        group_member_protocols_set(g, m, &protocol, 1);
        group_member_assign(g, m, from->assignment);
        m->session_timeout_ms = from->session_timeout;
        m->rebalance_timeout_ms =
            from->rebalance_timeout == -1 ? from->session_timeout : from->rebalance_timeout;
        group_member_add(g, m);
        if (v->leader.p && slice_eq(v->leader, m->id))
            g->leader = m;
    }
    return E_OK;
}
