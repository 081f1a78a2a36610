/* Scrub: queues partitions for the scrubber (storage/scrubber.h), or gives up lost records
 * (replica/repair/repair.h). It never waits for either. Each loop visits its partitions in short steps, and
 * reports how much is left to read, and which offsets are or were damaged. */
#include "proto/schema/Scrub.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/storage/scrubber.h"
#include "proto/scrub_codes.h"

enum { STEP_PARTITIONS = 1024, FINDINGS_PER_LOOP_MAX = 1000 };

struct loop_status {
    uint32_t at; /* the position of store_next() */
    int32_t offline_dirs, partitions_left, starts_left, findings_left_out, unverified;
    int64_t bytes_left, bytes_scrubbed;
    VECTOR(struct ScrubResponse_Finding) findings;
};

static struct offset_range selected_offsets(const struct ScrubRequest *in)
{
    return (struct offset_range){in->first_offset, in->last_offset < 0 ? INT64_MAX : in->last_offset + 1};
}

/* ---- on each serving loop ---- */

static void add_finding(struct shard *shard, const struct stored_summary *s, enum scrub_outcome outcome,
                        struct offset_range r)
{
    struct loop_status *status = shard->state;

    if (status->findings.n == FINDINGS_PER_LOOP_MAX) {
        status->findings_left_out++;
        return;
    }
    *vector_add(&shard->arena, &status->findings) =
        (struct ScrubResponse_Finding){.topic = arena_copy(&shard->arena, s->topic),
                                       .partition = s->index,
                                       .outcome = (int8_t)outcome,
                                       .first_offset = r.first,
                                       .last_offset = r.end - 1};
}

static void add_ranges(struct shard *shard, const struct stored_summary *s, enum scrub_outcome outcome,
                       const struct ranges *set)
{
    const struct offset_range selected = selected_offsets(shard->scatter->request->in);

    each (range, *set) {
        const struct offset_range r = {max(range->first, selected.first), min(range->end, selected.end)};

        if (r.first < r.end)
            add_finding(shard, s, outcome, r);
    }
}

/* Reports what a finished scrub has found. Damage that the scrub has found, and that the log no longer has,
 * counts as repaired. */
static void add_scrub_result(struct shard *shard, const struct stored_summary *s,
                             const struct scrub_result *result)
{
    const struct ranges *remaining = s->user ? partition_damage(s->user) : &(struct ranges){0};
    const struct offset_range none = {-1, 0};
    struct heap *heap = shard->owner->node->heap;
    struct ranges repaired = {0};

    ranges_add_all(&repaired, heap, &result->damage);
    each_value (range, *remaining)
        (void)ranges_remove(&repaired, heap, range);
    add_ranges(shard, s, SCRUB_REPAIRED, &repaired);
    vector_drop(heap, &repaired);
    if (result->wrong_index)
        add_finding(shard, s, SCRUB_REINDEXED, none);
    if (result->err)
        add_finding(shard, s, SCRUB_UNREADABLE, none);
}

/* Reports the damage that a partition has now, and how its repair stands. A missing start is one finding,
 * however many gaps it has, so that a tool sees where the readable records begin. */
static void add_damage(struct shard *shard, const struct stored_summary *s, struct offset_range missing_start)
{
    static const enum scrub_outcome outcomes[] = {[REPAIR_RUNNING] = SCRUB_REPAIRING,
                                                  [REPAIR_WAITING] = SCRUB_REPAIR_WAITS,
                                                  [REPAIR_IMPOSSIBLE] = SCRUB_LOST};
    struct heap *heap = shard->owner->node->heap;
    struct ranges damage = {0};

    ranges_add_all(&damage, heap, partition_damage(s->user));
    if (!range_is_empty(missing_start))
        ranges_add(&damage, heap, missing_start);
    add_ranges(shard, s, outcomes[partition_repair_state(s->user)], &damage);
    vector_drop(heap, &damage);
}

/* Queues one partition if the request says so, and adds the partition's state to the loop's totals. */
static void visit_partition(struct shard *shard, const struct stored_summary *s)
{
    const struct ScrubRequest *in = shard->scatter->request->in;
    struct loop_status *status = shard->state;

    if (in->action == SCRUB_START)
        store_scrub(shard->owner->store, s->topic, s->index);
    if (in->action == SCRUB_CHECK_STARTS)
        store_check_start(shard->owner->store, s->topic, s->index);
    const struct scrub_status state = store_scrub_status(shard->owner->store, s->topic, s->index);

    status->partitions_left += state.pending;
    status->starts_left += state.is_start_pending;
    status->bytes_left += state.bytes_left;
    status->unverified +=
        s->user && !partition_is_verified(s->user) && partition_repair_state(s->user) == REPAIR_NONE;
    if (s->user)
        add_damage(shard, s, state.missing_start);
    if (state.result)
        add_scrub_result(shard, s, state.result);
}

static bool is_selected(const struct ScrubRequest *in, const struct stored_summary *s)
{
    if (!in->topic.p)
        return true;
    return slice_eq(s->topic, in->topic) && (in->partition < 0 || s->index == in->partition);
}

static void visit_next_partitions(struct msg *call)
{
    struct shard *shard = container_of(call, struct shard, call);
    const struct ScrubRequest *in = shard->scatter->request->in;
    struct loop_status *status = shard->state;
    struct stored_summary s;

    for (int i = 0; i < STEP_PARTITIONS; i++) {
        if (!store_next(shard->owner->store, &status->at, &s)) {
            shard_return(shard);
            return;
        }
        if (is_selected(in, &s))
            visit_partition(shard, &s);
    }
    loop_post(shard->owner->loop, call, visit_next_partitions);
}

static void visit_loop(struct shard *shard)
{
    const struct serving_loop *owner = shard->owner;
    struct loop_status *status = shard->state;

    for (int i = 0; i < config_log_dirs(owner->node->config).n; i++)
        status->offline_dirs += store_dir_is_offline(owner->store, i);
    status->bytes_scrubbed = (int64_t)store_scrub_numbers(owner->store).bytes;
    visit_next_partitions(&shard->call);
}

static void skip_damage(struct shard *shard, struct scatter_item *item)
{
    struct partitions *ps = shard->owner->partitions;
    struct partition *p;

    item->err = partition_find(ps, &item->id, &p);
    if (!item->err)
        item->err = partition_skip_damage(ps, p, selected_offsets(shard->scatter->request->in));
    if (item->err == E_BUSY)
        item->err = E_OPERATION_NOT_ATTEMPTED;
}

/* ---- on the request's loop ---- */

static void respond_with_status(struct scatter *s)
{
    struct request *r = s->request;
    struct ScrubResponse *out = r->out;
    int32_t n = 0;

    scatter_each (item, s)
        out->error_code = err_wire(item->err);
    scatter_each_shard (shard, s)
        n += ((const struct loop_status *)shard->state)->findings.n;
    PROTO_ARRAY_NEW(&r->arena, ScrubResponse_Finding, out->findings, n);
    out->incarnation = r->net->node->incarnation;
    scatter_each_shard (shard, s) {
        const struct loop_status *status = shard->state;

        out->offline_log_dirs = status->offline_dirs;
        out->partitions_left += status->partitions_left;
        out->starts_left += status->starts_left;
        out->unverified_replicas += status->unverified;
        out->bytes_left += status->bytes_left;
        out->bytes_scrubbed += status->bytes_scrubbed;
        out->findings_left_out += status->findings_left_out;
        each_value (finding, status->findings)
            out->findings.v[--n] = finding;
    }
    request_respond(r);
}

static bool is_well_formed(const struct ScrubRequest *in)
{
    if (in->action < SCRUB_STATUS || in->action > SCRUB_CHECK_STARTS)
        return false;
    if (!in->topic.p && in->partition >= 0)
        return false;
    if (in->first_offset < 0 || in->last_offset == INT64_MAX)
        return false;
    if (in->action == SCRUB_SKIP) /* giving up records needs an exact range of one partition */
        return in->partition >= 0 && in->last_offset >= in->first_offset;
    return true;
}

/* Checks the request, and finds the topic that it names, if any. SCRUB_STATUS changes nothing, so it needs
 * only DESCRIBE and stays out of the audit log. */
static enum err check_request(const struct request *r, const struct image_topic **topic)
{
    const struct ScrubRequest *in = r->in;
    bool skips = in->action == SCRUB_SKIP;

    if (!authorize(r, in->action == SCRUB_STATUS ? OP_DESCRIBE : OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (!is_well_formed(in))
        return E_INVALID_REQUEST;
    if (skips && !authorize(r, OP_DELETE, RES_TOPIC, in->topic))
        return E_TOPIC_AUTHORIZATION_FAILED;
    *topic = NULL;
    if (!in->topic.p)
        return E_OK;
    *topic = image_topic_by_name(r->net->image, in->topic);
    if (!*topic)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (in->partition >= 0 && !image_partition(*topic, in->partition))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    return E_OK;
}

void scrub(struct request *r)
{
    const struct ScrubRequest *in = r->in;
    const struct image_topic *topic;
    enum err err = check_request(r, &topic);

    if (err) {
        ((struct ScrubResponse *)r->out)->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    struct scatter *s =
        scatter_new(r, in->action == SCRUB_SKIP ? skip_damage : NULL, visit_loop, respond_with_status);

    s->shard_state_bytes = sizeof(struct loop_status);
    if (in->partition < 0) {
        scatter_send_to_all(s);
        return;
    }
    /* An item makes the scatter load the partition, so that the partition's damage is known. */
    struct scatter_item *item = arena_alloc(&r->arena, sizeof(*item));

    item->id.index = in->partition;
    scatter_set_destination(r, item, topic);
    scatter_add(s, item);
    scatter_send(s);
}
