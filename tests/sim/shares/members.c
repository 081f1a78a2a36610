/* A member sends heartbeats, and keeps a share session with every node. It never asks who leads a partition: each session tries all
 * assigned partitions, and leaves one out for a moment after an error. So a deposed leader gets requests for as long as it serves them.
 * The assignor would rarely let members compete for records, so they also fetch each other's partitions, except while they drain. */
#include "clients.h"
#include "proto/schema/ShareAcknowledge.h"
#include "proto/schema/ShareFetch.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum { EPOCH_OPEN = 0, EPOCH_CLOSE = -1, POISON_EVERY = 37 };

struct member {
    int number;
    int life; /* it has a new id in each */
    char id[UUID_TEXT_LEN + 1];
};

struct session_partition {
    struct uuid topic_id;
    int32_t index;
    struct ledger *ledger;
    bool in_session;
    int64_t retry_at;
    VECTOR(struct delivery *) held; /* of one fetch, by offset */
};

struct session {
    struct share_clients *all;
    struct caller *c;
    struct member *member;
    int node, life, version;
    int32_t epoch;
    int64_t sent_at;                             /* the last request */
    VECTOR(struct session_partition) partitions; /* in the order of share_clients.partitions */
};

#define partitions_each(p, s)                                                                                \
    for (struct session_partition *p = (s)->partitions.v; p && p < (s)->partitions.v + (s)->partitions.n; p++)

/* ---- heartbeats ---- */

static void unassign_all(struct share_clients *all, struct member *m)
{
    for (int i = 0; i < all->partitions.n; i++)
        all->partitions.v[i].members &= ~(1u << m->number);
}

static void assign(struct share_clients *all, struct member *m, struct uuid topic_id, int32_t index)
{
    int i = 0;

    while (i < all->partitions.n &&
           !(uuid_eq(all->partitions.v[i].topic_id, topic_id) && all->partitions.v[i].index == index))
        i++;
    if (i == all->partitions.n)
        *vector_add(all->heap, &all->partitions) =
            (struct assigned_partition){.topic_id = topic_id, .index = index};
    all->partitions.v[i].members |= 1u << m->number;
}

/* Returns false if the coordinator has to be found again. A response may have been lost then, so the next request `is_full`. */
static bool send_heartbeat(struct share_clients *all, struct caller *c, struct member *m, int node,
                           int32_t *epoch, bool is_full)
{
    struct ShareGroupHeartbeatRequest *in = caller_in(c, API_ShareGroupHeartbeat);
    struct slice names[QUEUES];

    in->group_id = SLICE(SHARE_GROUP);
    in->member_id = SLICE(m->id);
    in->member_epoch = *epoch;
    if (is_full) {
        for (int i = 0; i < QUEUES; i++)
            names[i] = SLICE(queue_specs[i].name);
        in->subscribed_topic_names.v = names;
        in->subscribed_topic_names.n = QUEUES;
    }
    const struct ShareGroupHeartbeatResponse *out = caller_request(c, node, 1, in);
    const enum reaction reaction = out ? react(c->s, IN_GROUP_HEARTBEAT, out->error_code) : REACT_FIND_NODE;

    if (reaction == REACT_REJOIN)
        *epoch = EPOCH_OPEN;
    if (reaction != REACT_NONE)
        return false;
    *epoch = out->member_epoch;
    if (!out->assignment)
        return true;
    unassign_all(all, m);
    for (int i = 0; i < out->assignment->topic_partitions.n; i++)
        for (int k = 0; k < out->assignment->topic_partitions.v[i].partitions.n; k++)
            assign(all, m, out->assignment->topic_partitions.v[i].topic_id,
                   out->assignment->topic_partitions.v[i].partitions.v[k]);
    return true;
}

static void run_member(struct share_clients *all, struct caller *c, void *member)
{
    struct member *m = member;

    for (;;) {
        int32_t epoch = EPOCH_OPEN;
        bool is_connected = false;
        int node = 0;

        uuid_text((struct uuid){.b = {1, (uint8_t)m->number, (uint8_t)m->life}}, m->id);
        do {
            node = is_connected ? node : caller_coordinator(c, 0, SHARE_GROUP);
            is_connected = send_heartbeat(all, c, m, node, &epoch, !is_connected);
            sleep_up_to(c, 1000);
        } while (all->draining || !is_connected || !one_in(c, 50));
        if (one_in(c, 2))
            (void)send_heartbeat(all, c, m, node, &(int32_t){EPOCH_CLOSE}, false);
        else
            tally_add(TALLY_shares_members_vanished, 1);
        unassign_all(all, m);
        m->life++;
    }
}

/* ---- sessions ---- */

static void forget_session(struct session *s)
{
    s->epoch = EPOCH_OPEN;
    partitions_each (p, s) {
        p->in_session = false;
        p->held.n = 0;
    }
}

/* Returns false if the request has failed as a whole. */
static bool advance_session(struct session *s, int16_t error)
{
    s->epoch++;
    if (react(s->c->s, IN_SESSION, error) == REACT_RESET)
        forget_session(s);
    return !error;
}

static struct session_partition *find_partition(struct session *s, struct uuid topic_id, int32_t index)
{
    struct session_partition *found = NULL;

    partitions_each (p, s)
        if (uuid_eq(p->topic_id, topic_id) && p->index == index)
            found = p;
    SIM_CHECK(found, "a response has a partition that was never requested");
    return found;
}

static bool is_wanted(const struct session *s, const struct session_partition *p)
{
    unsigned members = s->all->partitions.v[p - s->partitions.v].members;

    return (s->all->draining ? members & 1u << s->member->number : members) &&
           p->retry_at <= sim_now(s->c->s);
}

static bool holds_records(const struct session *s)
{
    partitions_each (p, s)
        if (p->held.n > 0)
            return s->life == s->member->life;
    return false;
}

/* ---- acknowledgements ---- */

enum selection { SELECT_ALL, SELECT_SOME, SELECT_RENEW };

static enum ack_type choose_ack(struct caller *c, const struct delivery *d)
{
    if (d->is_gap)
        return ACK_GAP;
    if (d->offset % POISON_EVERY == 0 || one_in(c, 10))
        return ACK_RELEASE;
    return one_in(c, 20) ? ACK_REJECT : ACK_ACCEPT;
}

/* Decides about held records, and tells the judge. */
static struct ShareAcknowledgeRequest_AcknowledgePartition select_acks(struct session *s,
                                                                       struct session_partition *p,
                                                                       enum selection which)
{
    struct arena *arena = &s->c->ask.arena;
    VECTOR(struct ShareAcknowledgeRequest_AcknowledgementBatch) batches = {0};
    struct ShareAcknowledgeRequest_AcknowledgementBatch *b = NULL;
    bool has_one_type = one_in(s->c, 2); /* for each batch; otherwise one for each offset */

    for (int i = 0; i < p->held.n; i++) {
        struct delivery *d = p->held.v[i];
        enum ack_type ack = which == SELECT_RENEW ? ACK_RENEW : choose_ack(s->c, d);

        if (which == SELECT_SOME && one_in(s->c, 2))
            continue;
        if (ack != ACK_RENEW)
            judge_ack_sent(d, ack);
        if (!b || b->last_offset + 1 != d->offset ||
            (has_one_type && b->acknowledge_types.v[0] != (int8_t)ack)) {
            b = vector_add(arena, &batches);
            b->first_offset = d->offset;
            b->acknowledge_types.v = arena_alloc(arena, (size_t)p->held.n);
        }
        b->last_offset = d->offset;
        if (!has_one_type || b->acknowledge_types.n == 0)
            b->acknowledge_types.v[b->acknowledge_types.n++] = (int8_t)ack;
    }
    return (struct ShareAcknowledgeRequest_AcknowledgePartition){
        .partition_index = p->index, .acknowledgement_batches = {.v = batches.v, .n = batches.n}};
}

/* After an error, the member gives up all records that it holds. */
static void finish_acks(struct session *s, struct session_partition *p, int16_t error)
{
    int kept = 0;

    SIM_CHECK(error != err_wire(E_INVALID_REQUEST) && error != err_wire(E_UNKNOWN_SERVER_ERROR),
              "an acknowledgement failed with error %d", error);
    tally_add(TALLY_shares_acks_without_lock, error == err_wire(E_INVALID_RECORD_STATE));
    for (int i = 0; i < p->held.n && !error; i++) {
        struct delivery *d = p->held.v[i];

        judge_lock_was_valid(d, s->sent_at);
        if (d->acked_at)
            judge_ack_confirmed(d);
        else
            p->held.v[kept++] = d;
    }
    p->held.n = kept;
}

/* Returns a new partition in the entry for that topic, in a ShareFetch or a ShareAcknowledge. `topics` has room for a new entry. */
#define ADD_PARTITION(arena, type, topics, id)                                                               \
    ({                                                                                                       \
        int at = 0;                                                                                          \
        while (at < (topics).n && !uuid_eq((topics).v[at].topic_id, id))                                     \
            at++;                                                                                            \
        if (at == (topics).n) {                                                                              \
            (topics).v[(topics).n++].topic_id = id;                                                          \
            (topics).v[at].partitions.v = proto_new(&type##_type, arena, PARTS);                             \
        }                                                                                                    \
        &(topics).v[at].partitions.v[(topics).v[at].partitions.n++];                                         \
    })

static void acknowledge(struct session *s, enum selection which, bool closes)
{
    struct ShareAcknowledgeRequest *in = caller_in(s->c, API_ShareAcknowledge);
    struct arena *arena = &s->c->ask.arena;

    in->group_id = SLICE(SHARE_GROUP);
    in->member_id = arena_copy(arena, SLICE(s->member->id));
    in->share_session_epoch = closes ? EPOCH_CLOSE : s->epoch;
    in->is_renew_ack = which == SELECT_RENEW;
    in->topics.v = proto_new(&ShareAcknowledgeRequest_AcknowledgeTopic_type, arena, s->partitions.n);
    partitions_each (p, s) {
        struct ShareAcknowledgeRequest_AcknowledgePartition acks = select_acks(s, p, which);

        if (acks.acknowledgement_batches.n > 0)
            *ADD_PARTITION(arena, ShareAcknowledgeRequest_AcknowledgePartition, in->topics, p->topic_id) =
                acks;
    }
    s->sent_at = sim_now(s->c->s);
    const struct ShareAcknowledgeResponse *out = caller_request(s->c, s->node, s->version, in);

    if (!advance_session(s, out ? out->error_code : err_wire(E_NETWORK_EXCEPTION)))
        return;
    for (int i = 0; i < out->responses.n; i++)
        for (int k = 0; k < out->responses.v[i].partitions.n; k++) {
            const struct ShareAcknowledgeResponse_PartitionData *data = &out->responses.v[i].partitions.v[k];

            finish_acks(s, find_partition(s, out->responses.v[i].topic_id, data->partition_index),
                        data->error_code);
            tally_add(TALLY_shares_renewals, which == SELECT_RENEW && !data->error_code);
        }
    if (closes)
        forget_session(s);
}

/* ---- fetches ---- */

/* Finds a record as the application would get it: a transaction's marker is none. */
static bool find_record(struct slice records, int64_t offset, struct batch_view *batch, struct record *record)
{
    struct record_iter it;
    bool found = false;

    do {
        if (batch_next(&records, batch) != E_OK)
            return false;
    } while (batch->last_offset < offset);
    SIM_CHECK(batch_crc_ok(batch), "a batch has a wrong CRC");
    record_iter_open(&it, NULL, NULL, batch, batch->len);
    while (!found && record_next(&it, record) == E_OK)
        found = record->offset == offset;
    record_iter_close(&it);
    return found && !(batch->attributes & BATCH_CONTROL);
}

/* A leader checks the batches when it acquires them, and sends them from their files later. */
static bool was_damaged_after_check(const struct session *s, struct slice records)
{
    return bad_disks_was_hit(s->all->injector, s->node, s->sent_at) &&
           bad_disks_trim_records(s->all->injector, s->node, s->sent_at, records).len < records.len;
}

static void receive_partition(struct session *s, struct session_partition *p,
                              const struct ShareFetchResponse_PartitionData *data)
{
    struct delivery d = {
        .ledger = p->ledger, .member = s->member->number, .node = s->node, .fetched_at = s->sent_at};

    finish_acks(s, p, data->acknowledge_error_code);
    if (react(s->c->s, IN_SHARE_FETCH, data->error_code) != REACT_NONE) {
        sim_note(s->c->s, "member %d: node %d refuses a partition with error %d", d.member, d.node,
                 data->error_code);
        p->retry_at = sim_now(s->c->s) + (int64_t)sim_below(s->c->s, 3 * NS_PER_S);
        return;
    }
    if (was_damaged_after_check(s, data->records)) {
        judge_fetch_lost(p->ledger);
        return;
    }
    for (int i = 0; i < data->acquired_records.n; i++) {
        const struct ShareFetchResponse_AcquiredRecords *range = &data->acquired_records.v[i];

        SIM_CHECK(d.offset <= range->first_offset && range->first_offset <= range->last_offset,
                  "acquired records are out of order");
        d.count = range->delivery_count;
        for (d.offset = range->first_offset; d.offset <= range->last_offset; d.offset++) {
            struct batch_view batch;
            struct record record;
            bool found = find_record(data->records, d.offset, &batch, &record);

            *vector_add(s->all->heap, &p->held) = judge_delivered(d, &batch, found ? &record : NULL);
        }
    }
}

/* Acknowledges all that the member holds of the partition, and adds it to the session or removes it. */
static void add_to_fetch(struct session *s, struct session_partition *p, struct ShareFetchRequest *in)
{
    struct arena *arena = &s->c->ask.arena;

    if (p->held.n > 0 || (!p->in_session && is_wanted(s, p))) {
        struct ShareAcknowledgeRequest_AcknowledgePartition acks = select_acks(s, p, SELECT_ALL);
        struct ShareFetchRequest_FetchPartition *to =
            ADD_PARTITION(arena, ShareFetchRequest_FetchPartition, in->topics, p->topic_id);

        to->partition_index = p->index;
        PROTO_ARRAY_NEW(arena, ShareFetchRequest_AcknowledgementBatch, to->acknowledgement_batches,
                        acks.acknowledgement_batches.n);
        for (int i = 0; i < acks.acknowledgement_batches.n; i++) {
            const struct ShareAcknowledgeRequest_AcknowledgementBatch *b = &acks.acknowledgement_batches.v[i];

            to->acknowledgement_batches.v[i] = (struct ShareFetchRequest_AcknowledgementBatch){
                .first_offset = b->first_offset,
                .last_offset = b->last_offset,
                .acknowledge_types = {.v = b->acknowledge_types.v, .n = b->acknowledge_types.n}};
        }
        p->in_session = true;
    } else if (p->in_session && !is_wanted(s, p)) {
        in->forgotten_topics_data.v[in->forgotten_topics_data.n++] =
            (struct ShareFetchRequest_ForgottenTopic){.topic_id = p->topic_id,
                                                      .partitions = {.v = &p->index, .n = 1}};
        p->in_session = false;
    }
}

static void fetch(struct session *s)
{
    struct caller *c = s->c;
    struct ShareFetchRequest *in = caller_in(c, API_ShareFetch);

    in->group_id = SLICE(SHARE_GROUP);
    in->member_id = arena_copy(&c->ask.arena, SLICE(s->member->id));
    in->share_session_epoch = s->epoch;
    in->max_wait_ms = one_in(c, 5) ? 0 : 500;
    in->min_bytes = 1;
    in->max_bytes = one_in(c, 5) ? 1 + (int32_t)sim_below(c->s, 500) : 100000;
    in->max_records = 1 + (int32_t)sim_below(c->s, one_in(c, 3) ? 5 : 100);
    in->batch_size = 1 + (int32_t)sim_below(c->s, (uint64_t)in->max_records);
    in->share_acquire_mode = s->version >= 2 && one_in(c, 2);
    in->topics.v = proto_new(&ShareFetchRequest_FetchTopic_type, &c->ask.arena, s->partitions.n);
    in->forgotten_topics_data.v =
        proto_new(&ShareFetchRequest_ForgottenTopic_type, &c->ask.arena, s->partitions.n);
    partitions_each (p, s)
        add_to_fetch(s, p, in);
    int record_limit = in->share_acquire_mode ? in->max_records : INT32_MAX, received = 0;

    s->sent_at = sim_now(c->s);
    const struct ShareFetchResponse *out = caller_request(c, s->node, s->version, in);

    partitions_each (p, s)
        if (p->in_session && (!out || sim_now(c->s) - s->sent_at >= (LOCK_MS - 1) * NS_PER_MS))
            judge_fetch_lost(p->ledger);
    if (!advance_session(s, out ? out->error_code : err_wire(E_NETWORK_EXCEPTION)))
        return;
    for (int i = 0; i < out->responses.n; i++)
        for (int k = 0; k < out->responses.v[i].partitions.n; k++) {
            const struct ShareFetchResponse_PartitionData *data = &out->responses.v[i].partitions.v[k];

            receive_partition(s, find_partition(s, out->responses.v[i].topic_id, data->partition_index),
                              data);
        }
    partitions_each (p, s)
        for (int i = 0; i < p->held.n; i++) {
            SIM_CHECK(!p->held.v[i]->acked_at, "a response lacks the result of an acknowledgement");
            received += !p->held.v[i]->is_gap;
        }
    SIM_CHECK(received <= record_limit, "%d records are acquired, with a limit of %d", received,
              record_limit);
}

/* Works on the records, at times for longer than their locks last. The next fetch acknowledges what is left. */
static void process_records(struct session *s)
{
    struct caller *c = s->c;

    while (holds_records(s) && !s->all->draining && one_in(c, 2)) {
        sleep_up_to(c, one_in(c, 10) ? 2 * LOCK_MS : 300);
        if (!holds_records(s))
            return;
        if (s->version >= 2 && one_in(c, 3))
            acknowledge(s, SELECT_RENEW, false);
        else
            acknowledge(s, one_in(c, 2) ? SELECT_ALL : SELECT_SOME, one_in(c, 15));
    }
}

/* Follows the member's assignment and its restarts. Returns true if there is a reason to fetch. */
static bool update_session(struct session *s)
{
    while (s->partitions.n < s->all->partitions.n) {
        struct assigned_partition a = s->all->partitions.v[s->partitions.n];

        *vector_add(s->all->heap, &s->partitions) =
            (struct session_partition){.topic_id = a.topic_id,
                                       .index = a.index,
                                       .ledger = judge_ledger(s->all->judge, a.topic_id, a.index)};
    }
    if (s->life != s->member->life) {
        s->life = s->member->life;
        forget_session(s);
        if (s->c->wires[s->node].open && one_in(s->c, 2))
            wire_cut(&s->c->wires[s->node]);
        return false;
    }
    partitions_each (p, s)
        if (is_wanted(s, p))
            return true;
    return holds_records(s);
}

static void run_session(struct share_clients *all, struct caller *c, void *session)
{
    struct session *s = session;

    s->c = c;
    s->version = one_in(c, 5) ? 1 : 2;
    for (;; sleep_up_to(c, 100))
        if (update_session(s)) {
            fetch(s);
            process_records(s);
        }
}

void share_members_start(struct share_clients *all)
{
    for (int i = 0; i < SHARE_MEMBERS; i++) {
        struct member *m = heap_alloc(all->heap, sizeof(*m));

        *m = (struct member){.number = i};
        share_client_start(all, run_member, m);
        for (int node = 1; node <= THREE; node++) {
            struct session *s = heap_alloc(all->heap, sizeof(*s));

            *s = (struct session){.all = all, .member = m, .node = node};
            share_client_start(all, run_session, s);
        }
    }
}
