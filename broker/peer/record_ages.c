#include "broker/peer/record_ages.h"
#include "proto/schema/RecordAges.h"

enum { RESULT_BYTES = 96 }; /* the memory for one result of a response, encoded and decoded */

/* The request for one leader. ages.v[i] gets the result of queries.v[i]. */
struct ages_of_leader {
    struct node_call call;
    struct record_ages *all;
    int32_t id;
    struct RecordAgesRequest in;
    VECTOR(struct RecordAgesRequest_Query) queries;
    VECTOR(struct record_age *) ages;
};

static struct ages_of_leader *find_or_add_leader(struct record_ages *a, int32_t id)
{
    each_value (leader, a->leaders)
        if (leader->id == id)
            return leader;
    struct ages_of_leader *l = arena_alloc(a->arena, sizeof(*l));

    *vector_add(a->arena, &a->leaders) = l;
    l->all = a;
    l->id = id;
    return l;
}

const struct record_age *record_ages_want(struct record_ages *a, const struct image_topic *topic,
                                          int32_t partition, int64_t offset)
{
    const struct image_partition *p = image_partition(topic, partition);
    struct ages_of_leader *l = p && p->leader >= 0 ? find_or_add_leader(a, p->leader) : NULL;

    if (!l || l->queries.n == RECORD_AGES_MAX)
        return NULL;
    *vector_add(a->arena, &l->queries) =
        (struct RecordAgesRequest_Query){.topic_id = topic->id, .partition = partition, .offset = offset};
    struct record_age *age = arena_alloc(a->arena, sizeof(*age));

    *vector_add(a->arena, &l->ages) = age;
    age->age_ms = -1;
    return age;
}

static void finish(struct msg *msg)
{
    struct record_ages *a = container_of(msg, struct record_ages, finish);

    a->done(a);
}

static void on_response(struct node_call *call)
{
    struct ages_of_leader *l = container_of(call, struct ages_of_leader, call);
    const struct RecordAgesResponse *out = call->out;
    const bool is_usable = !call->err && out->results.n == l->ages.n;

    for (int i = 0; is_usable && i < l->ages.n; i++) {
        const struct RecordAgesResponse_Result *r = &out->results.v[i];

        if (!r->error_code && r->age_ms >= 0 && r->deleted >= 0)
            *l->ages.v[i] = (struct record_age){r->age_ms, r->retention_used, r->deleted, r->is_unstable};
    }
    if (--l->all->calls == 0)
        finish(&l->all->finish);
}

void record_ages_request(struct record_ages *a, struct loop *home, struct channel *channel)
{
    for (a->calls = 0; a->calls < a->leaders.n; a->calls++) {
        struct ages_of_leader *l = a->leaders.v[a->calls];

        l->in.queries.v = l->queries.v;
        l->in.queries.n = l->queries.n;
        l->call = (struct node_call){.to = to_node(l->id),
                                     .api_key = API_RecordAges,
                                     .only_to_weir = true,
                                     .as_broker = true,
                                     .is_patient = true,
                                     .in = &l->in,
                                     .arena = a->arena,
                                     .response_more = (size_t)l->queries.n * RESULT_BYTES,
                                     .done = on_response};
        channel_send(channel, &l->call);
    }
    if (a->calls == 0)
        loop_post(home, &a->finish, finish);
}
