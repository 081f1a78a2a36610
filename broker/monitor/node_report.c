#include "broker/monitor/node_report.h"
#include "base/crypto/authorities.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "base/version.h"
#include "broker/control/controller/control.h"
#include "broker/control/registration/log_reports.h"
#include "broker/events/events.h"
#include "broker/monitor/balancer_report.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status.h"
#include "broker/request/net.h"
#include "broker/services/coordinator/coordinator.h"
#include "bucket/sweep/sweep.h"
#include "log/dir/epoch_journal.h"

void node_report_init(struct node_report *r, struct heap *heap, const struct NodeStatusRequest *in)
{
    r->in = in;
    proto_defaults(&NodeStatusResponse_type, &r->out);
    r->out.status = SLICE("");
    r->out.software_version = SLICE(WEIR_VERSION_TEXT);
    arena_init(&r->arena, heap, SIZE_MAX);
}

/* ---- the brief part ---- */

/* Returns the limits that this node has reached in the last LIMITS_RECENT_MINUTES, as bits. */
static int32_t limits_reached(const struct node *node, int64_t now)
{
    const struct state_memory *state = &node->state_memory;
    struct net_memory requests = net_memory(node->net_shared);
    const struct {
        enum node_limit limit;
        int64_t at; /* 0: never */
    } last[] = {{LIMIT_REQUEST_MEMORY, requests.waited_at},
                {LIMIT_REQUEST_SIZE, requests.exceeded_at},
                {LIMIT_GROUPS, state->refused_at[STATE_GROUPS]},
                {LIMIT_GROUPS, state->refused_at[STATE_SHARE_FETCHES]},
                {LIMIT_TRANSACTIONS, state->refused_at[STATE_TRANSACTIONS]},
                {LIMIT_METADATA, state->refused_at[STATE_METADATA]},
                {LIMIT_SCHEMAS, state->refused_at[STATE_SCHEMAS]},
                {LIMIT_SERVING_LOOP, monitor_loop_overloaded_at(node->monitor)}};
    int32_t reached = 0;

    for (size_t i = 0; i < sizeof(last) / sizeof(last[0]); i++)
        if (last[i].at && now - last[i].at < LIMITS_RECENT_MINUTES * 60 * NS_PER_S)
            reached |= (int32_t)last[i].limit;
    return reached;
}

/* `partitions` has names such as orders-3, separated by slashes. */
static void add_set_aside(struct node_report *r, struct slice partitions)
{
    VECTOR(struct slice) names = {0};
    struct slice name;

    while (partitions.len > 0 && slice_cut(&partitions, '/', &name))
        *vector_add(&r->arena, &names) = arena_copy(&r->arena, name);
    r->out.committed_set_aside.v = names.v;
    r->out.committed_set_aside.n = names.n;
}

/* The full report goes to the status page, which must not name users. */
static void add_floods(struct node_report *r, const struct health_summary *s)
{
    r->out.floods.v = arena_array(&r->arena, struct NodeStatusResponse_Flood, s->floods.n);
    each (f, s->floods)
        r->out.floods.v[r->out.floods.n++] = (struct NodeStatusResponse_Flood){
            .dir = SLICE(f->dir),
            .topic = arena_copy(&r->arena, SLICE(f->topic)),
            .user = arena_copy(&r->arena, SLICE(r->in->brief ? f->user : "")),
            .bytes_per_second = f->bytes_per_s,
            .seconds_left = f->seconds_left,
            .is_refused = f->is_refused};
}

static void add_problems(struct node_report *r, const struct node *node, int64_t now,
                         const struct health_summary *s)
{
    struct NodeStatusResponse *out = &r->out;

    out->limits_reached = limits_reached(node, now);
    out->metadata_damaged = trace_count(io_trace(node->io), TR_metadata_log_damaged) > 0;
    add_set_aside(r, s->set_aside);
    add_floods(r, s);
    out->offline_replicas.v = arena_array(&r->arena, struct slice, s->n_offline_replicas);
    for (int i = 0; i < s->n_offline_replicas; i++)
        out->offline_replicas.v[out->offline_replicas.n++] = arena_copy(&r->arena, s->offline_replicas[i]);
    out->unconfirmed_set_aside = node->set_aside_bytes > node->set_aside_committed_bytes;
    out->purges_awaiting_backup = node->purges_awaiting_backup;
    out->purges_awaiting_followers = node->purges_awaiting_followers;
    out->awaited_follower = node->awaited_follower;
    out->unknown_partitions = node->unknown_partitions;
    out->stray_partitions = node->stray_partitions;
    out->full_log_dirs.v = arena_array(&r->arena, struct slice, s->n_dirs);
    out->hanging_log_dirs.v = arena_array(&r->arena, struct slice, s->n_dirs);
    for (int i = 0; i < s->n_dirs; i++) {
        if (s->dirs[i].full)
            out->full_log_dirs.v[out->full_log_dirs.n++] = SLICE(s->dirs[i].path);
        if (s->dirs[i].hanging)
            out->hanging_log_dirs.v[out->hanging_log_dirs.n++] = SLICE(s->dirs[i].path);
    }
    /* A blocked epoch journal blocks all directories. The report names the journal, unless a directory is
     * full or hangs, which is then the likelier cause. */
    if (s->n_dirs > 0 && s->dirs[0].blocked_journal_dir &&
        out->full_log_dirs.n + out->hanging_log_dirs.n == 0) {
        const char *files =
            arena_printf(&r->arena, "%s/" EPOCH_JOURNAL_FILE ".*", s->dirs[0].blocked_journal_dir);

        out->hanging_log_dirs.v[out->hanging_log_dirs.n++] = SLICE(files);
    }
    out->unreachable_leaders.v =
        (int32_t *)ids_copy(&r->arena, (struct ids){s->unreachable_leaders.v, s->unreachable_leaders.n}).v;
    out->unreachable_leaders.n = s->unreachable_leaders.n;
    out->cut_wait = s->cut_wait;
}

/* Returns how many voters the quorum should have. Without a list of voters in the settings, that is the
 * number of registered controllers, but at most 3, because further controllers may be spares. `image` may be
 * NULL. */
static int expected_voters(const struct node *node, const struct image *image)
{
    int listed;

    (void)config_voters(node->config, &listed);
    if (listed > 0 || !image)
        return listed;
    return (int)min(image->controllers.count, 3);
}

static void add_quorum(struct node_report *r, const struct quorum_view *q, bool lacks_quorum)
{
    r->out.lacks_quorum = lacks_quorum;
    r->out.follows_kafka = q->leader_program == PROGRAM_KAFKA;
    r->out.voters.v = (int32_t *)ids_copy(&r->arena, (struct ids){q->voters, q->n_voters}).v;
    r->out.voters.n = q->n_voters;
}

struct quorum_view node_report_quorum(const struct node *node)
{
    struct quorum_view q = control_quorum_view(node->control);
    int n;
    const struct config_voter *configured = config_voters(node->config, &n);

    if (q.n_voters == 0)
        for (; q.n_voters < n && q.n_voters < QUORUM_VOTERS_MAX; q.n_voters++)
            q.voters[q.n_voters] = configured[q.n_voters].id;
    return q;
}

/* Only the brief report, for `weir status`, names the largest user. The full report goes to the status page,
 * which must not name users. */
static void add_state_use(struct node_report *r, const struct state_use use[STORED_KINDS])
{
    PROTO_ARRAY_NEW(&r->arena, NodeStatusResponse_StateUse, r->out.state_memory, STORED_KINDS);
    for (int8_t kind = 0; kind < STORED_KINDS; kind++)
        r->out.state_memory.v[kind] = (struct NodeStatusResponse_StateUse){
            .kind = kind,
            .used_bytes = (int64_t)use[kind].used,
            .max_bytes = (int64_t)use[kind].max,
            .largest_user = r->in->brief ? arena_copy(&r->arena, use[kind].largest.user) : SLICE_NULL,
            .largest_bytes = (int64_t)use[kind].largest.bytes};
}

static void add_bucket(struct node_report *r, const struct node *node, const struct config *config,
                       const struct image *image)
{
    const struct bucket_numbers *bucket = bucket_numbers_read(node, config, &r->arena);

    r->out.lacks_bucket = !node->bucket && config_is_broker(node->config);
    if (bucket)
        bucket_numbers_report(bucket, &r->out);
    else if (r->out.lacks_bucket && image && image->tiers.count > 0)
        r->out.bucket.failure = SLICE("it has no bucket.url, but the cluster has tiered topics");
}

/* Counts the topics that are being restored from a backup. `image` may be NULL. */
static void add_restoring_topics(struct node_report *r, const struct image *image)
{
    if (!image)
        return;
    struct image_configs all = image_configs_all(image);
    for (const struct image_config *c; (c = image_configs_next(&all));)
        if (setting_marks_restore(c) && r->out.restoring_topics++ == 0)
            r->out.first_restoring_topic = arena_copy(&r->arena, c->resource);
}

static void add_given_up(struct node_report *r, struct given_up_list list, int64_t now_ms)
{
    PROTO_ARRAY_NEW(&r->arena, NodeStatusResponse_GivenUp, r->out.given_up, list.n);
    for (int i = 0; i < list.n; i++)
        r->out.given_up.v[i] =
            (struct NodeStatusResponse_GivenUp){.partition = arena_copy(&r->arena, list.v[i].partition),
                                                .reason = arena_copy(&r->arena, list.v[i].reason),
                                                .age_ms = max(now_ms - list.v[i].time_ms, 0)};
}

/* `config` may be NULL. */
static void add_authorities(struct node_report *r, const struct config *config)
{
    if (!config || !config_bool(config, C_secure))
        return;
    const char *trusted = config_listener_value(config, "CONTROLLER", "ssl.truststore.certificates");
    const struct authority_state state = authority_state_of(&r->arena, SLICE(trusted ?: ""));

    r->out.used_authority = state.used;
    r->out.other_authority = state.other;
    r->out.authority_step = (int8_t)state.step;
}

void node_report_add_health(struct node_report *r, const struct node *node)
{
    const struct health_summary health = health_reports_summary(node->health, &r->arena);
    const struct quorum_view quorum = node_report_quorum(node);
    struct state_use use[STORED_KINDS];

    state_use_read(node, control_image(node->control), &r->arena, use);
    add_state_use(r, use);
    add_bucket(r, node, control_config(node->control), control_image(node->control));
    add_restoring_topics(r, control_image(node->control));
    add_authorities(r, control_config(node->control));
    add_problems(r, node, loop_now(control_loop(node->control)), &health);
    add_given_up(r, events_given_up(node->events, &r->arena), io_wall_ms(node->io));
    if (!r->in->brief)
        r->out.balancer = balancer_report(node, &r->arena);
    log_reports_describe(node->log_reports, control_image(node->control), &r->arena, &r->out);
    r->out.expected_voters = expected_voters(node, control_image(node->control));
    add_quorum(r, &quorum, control_lacks_quorum(node->control, control_loop(node->control)));
}

/* ---- the rest ---- */

static void add_disks_and_threads(struct node_report *r, const struct numbers *n)
{
    struct NodeStatusResponse *out = &r->out;
    struct arena *a = &r->arena;

    PROTO_ARRAY_NEW(a, NodeStatusResponse_Dir, out->dirs, n->n_dirs);
    for (int i = 0; i < n->n_dirs; i++)
        out->dirs.v[i] = (struct NodeStatusResponse_Dir){.path = arena_copy(a, SLICE(n->dirs[i].path)),
                                                         .offline = n->dirs[i].offline,
                                                         .total_bytes = n->dirs[i].bytes,
                                                         .usable_bytes = n->dirs[i].free};
    PROTO_ARRAY_NEW(a, NodeStatusResponse_LostRange, out->lost_records, n->damage.n_lost);
    for (int i = 0; i < n->damage.n_lost; i++) {
        const struct lost_range *lost = &n->damage.lost[i];

        out->lost_records.v[i] = (struct NodeStatusResponse_LostRange){.topic = arena_copy(a, lost->topic),
                                                                       .partition = lost->index,
                                                                       .first_offset = lost->offsets.first,
                                                                       .last_offset = lost->offsets.end - 1};
    }
    out->unverified_replicas = n->damage.unverified_replicas;
    out->replicas_in_repair = n->damage.replicas_in_repair;
    out->late_threads.v = arena_array(a, struct slice, n->n_loops);
    for (int i = 0; i < n->n_loops; i++)
        if (n->loops[i].late)
            out->late_threads.v[out->late_threads.n++] = arena_copy(a, SLICE(n->loops[i].name));
}

void node_report_add_times(struct node_report *r, const struct numbers *n)
{
    int64_t first_expiry = INT64_MAX;

    each (row, n->certificates.rows) {
        if (row->expiry.chain >= first_expiry)
            continue;
        first_expiry = row->expiry.chain;
        r->out.certificate_listener = arena_copy(&r->arena, SLICE(row->listener));
        r->out.certificate_seconds_left = first_expiry - n->wall_ms / 1000;
    }
    r->out.transaction_age_ms = n->backlog.transaction_age_ms;
    r->out.compaction_delay_ms = n->backlog.compaction_delay_ms;
}

void node_report_add_facts(struct node_report *r, const struct net_loop *net, const struct numbers *n)
{
    add_problems(r, net->node, loop_now(net->loop), &n->health);
    r->out.expected_voters = expected_voters(net->node, n->image);
    add_quorum(r, &n->quorum, n->lacks_quorum);
    add_disks_and_threads(r, n);
    if (n->balancer)
        r->out.balancer = arena_copy(&r->arena, n->balancer_report);
    add_state_use(r, n->state);
    add_bucket(r, net->node, n->image ? n->config : NULL, n->image);
    add_restoring_topics(r, n->image);
    add_authorities(r, n->config);
    add_given_up(r, n->given_up, n->wall_ms);
    node_report_add_times(r, n);
}

static void add_json_and_finish(struct node_report *r, struct group_details *group, const char *group_error)
{
    struct bytes text;
    struct json j = {.out = &text};

    bytes_init(&text, r->arena.heap);
    json_open(&j, NULL, '{');
    status_write_node(&j, r->numbers);
    status_write_clients(&j, r->net->node->telemetry, loop_now(r->net->loop) / NS_PER_MS);
    if (r->in->topic.p)
        status_write_replicas(&j, r->numbers, r->in->topic, r->in->first_partition);
    if (group)
        group_details_write(&j, group);
    if (group_error) {
        json_open(&j, "group", '{');
        json_str(&j, "error", group_error);
        json_close(&j, '}');
    }
    json_close(&j, '}');
    r->out.status = arena_copy(&r->arena, bytes_slice(&text));
    bytes_drop(&text);
    r->done(r);
}

static void on_group_read(struct group_details *d)
{
    struct node_report *r = container_of(d, struct node_report, group);

    --*r->group_reads;
    add_json_and_finish(r, d, NULL);
}

void node_report_add_numbers(struct node_report *r, struct net_loop *net, const struct numbers *n)
{
    const bool may_coordinate = n->serves && n->image && r->in->group.p;
    /* The leader of this partition of __consumer_offsets coordinates the group that the page shows. */
    const struct image_partition *offsets =
        may_coordinate ? coordinator_partition(n->image, &group_coordinator, r->in->group) : NULL;

    r->numbers = n;
    r->net = net;
    node_report_add_facts(r, net, n);
    if (!offsets || offsets->leader != n->node_id) {
        add_json_and_finish(r, NULL, NULL);
        return;
    }
    if (*r->group_reads == GROUP_READS_MAX) {
        add_json_and_finish(r, NULL, "its coordinator is still busy with earlier requests");
        return;
    }
    ++*r->group_reads;
    r->group = (struct group_details){.net = net,
                                      .lag_source = r->lag_source,
                                      .image = n->image,
                                      .id = r->in->group,
                                      .arena = &r->arena,
                                      .done = on_group_read};
    group_details_read(&r->group);
}
