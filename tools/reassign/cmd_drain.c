/* `weir drain`: moves all replicas off a broker, so that it can be removed. The cluster stores the progress,
 * as balancer.leaving.brokers and the moves in progress. Under Kafka's controllers, the broker's
 * cordoned.log.dirs stands in for that setting. So if the command is interrupted, running it again
 * continues. */
#include "base/text/units.h"
#include "cluster/balancer_status.h"
#include "cluster/plan.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/ElectLeaders.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/membership.h"
#include "tools/reassign/drain.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_drain[] = {
    FLAG_DRAIN_THROTTLE,
    {"cancel", 0, FLAG_BOOL, NULL, NULL, NULL, "stop the drain, and let the broker have new replicas again"},
    {"leaders", 0, FLAG_BOOL, NULL, NULL, NULL, "copy nothing: only let other brokers lead the broker's partitions"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* Forbids or allows new replicas on the broker. Returns NULL, or why that failed. */
static const char *set_cordoned(struct tool *t, int32_t id, bool on)
{
    const struct setting_change c = {SETTING_BROKER, SLICE(arena_printf(&t->arena, "%d", id)),
                                     SLICE("cordoned.log.dirs"), on ? SLICE("*") : SLICE_NULL};

    return settings_try_change(t, &c, 1, false);
}

/* ---- --cancel ---- */

#define HOW_TO_END_HOLDS                                                                                     \
    "To get the leaders back before balancer.hold.ms is over: "                                              \
    "`weir configs --alter --broker-defaults --add-config balancer.holds=none`"

/* Returns the partitions whose move in progress removes a replica from the broker. */
static struct assignments moves_off_broker(struct tool *t, const struct view *v, int32_t id)
{
    struct assignments out = {.v = arena_array(&t->arena, *out.v, v->n_partitions + 1)};

    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_replica *r = view_replica(&v->partitions[i], id);

        if (r && r->removing)
            out.v[out.n++] =
                (struct assignment){.topic = v->partitions[i].topic, .partition = v->partitions[i].id};
    }
    return out;
}

/* Cancels the operator's moves off the broker, and lets the broker have new replicas again. The few moves
 * that the balancer has begun go on. */
static void cancel_drain(struct tool *t, struct view *v, const struct view_broker *b)
{
    view_undo_balancer_moves(v);
    struct assignments moves = moves_off_broker(t, v, b->id);

    if (b->fenced && !v->balancer) {
        tool_fail(
            t,
            "broker %d isn't running, so its cordoned.log.dirs can't be changed: start it, and run this "
            "command again",
            b->id);
        return;
    }
    if (v->balancer && !membership_set_leaving(t, (struct ids){&b->id, 1}, false))
        return;
    const bool has_others = view_count_operator_moves(v) > moves.n; /* those moves may need the throttles */
    if (moves.n && !moves_cancel(t, &moves))
        return;
    if (moves.n && !has_others && !moves_unthrottle(t, v, &moves))
        return;
    const char *why = b->fenced ? NULL : set_cordoned(t, b->id, false);
    if (why) {
        tool_fail(t, "%s", why);
        return;
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "broker", b->id);
    row_int(&t->rows, "cancelled", moves.n);
    row_print(&t->rows, "Broker {broker} may have new replicas again. {cancelled} moves were cancelled.\n");
    row_end(&t->rows);
    if (ids_has(view_held_brokers(v), b->id))
        tool_warn(t, "The balancer still holds broker %d, and gives it nothing. " HOW_TO_END_HOLDS, b->id);
}

/* ---- --leaders ---- */

enum { ELECTION_TIMEOUT_MS = 60000 };

/* Asks for a preferred election in the `n_led` partitions that the broker leads. The partitions' results are
 * ignored, because the next view shows what has worked. Returns false after printing an error. */
static bool elect_preferred_leaders(struct tool *t, const struct view *v, int32_t id, int n_led)
{
    struct ElectLeadersRequest *in = session_request(t, API_ElectLeaders);
    struct ElectLeadersRequest_TopicPartitions *topic = NULL;
    int32_t *next = arena_array(&t->arena, int32_t, n_led);

    in->timeout_ms = ELECTION_TIMEOUT_MS;
    PROTO_ARRAY_NEW(&t->arena, ElectLeadersRequest_TopicPartitions, in->topic_partitions, n_led);
    in->topic_partitions.n = 0;
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        if (p->leader != id)
            continue;
        if (!topic || !slice_eq(topic->topic, p->topic)) {
            topic = &in->topic_partitions.v[in->topic_partitions.n++];
            topic->topic = p->topic;
            topic->partitions.v = next;
        }
        *next++ = p->id;
        topic->partitions.n++;
    }
    return session_send(t, client_any(), API_ElectLeaders, in) != NULL;
}

static int count_led(const struct view *v, int32_t id)
{
    int n = 0;

    for (int i = 0; i < v->n_partitions; i++)
        n += v->partitions[i].leader == id;
    return n;
}

static int count_new_preferred_leaders(const struct view *v, const struct assignments *moves)
{
    int n = 0;

    each (m, *moves)
        n += view_partition(v, m->topic, m->partition)->v[0].broker != m->replicas[0];
    return n;
}

/* Runs --leaders: reorders the replicas so that other brokers are the preferred leaders, and has those
 * elected. */
static void drain_leaders(struct tool *t, struct view *v, int32_t id)
{
    const struct plan plan = plan_demotion(&t->arena, v, id, view_held_brokers(v));
    const bool is_dry_run = flag_given(&t->flags, "dry-run");
    const bool has_balancer = view_balances_itself(v);
    const int led = count_led(v, id);
    const int changed = count_new_preferred_leaders(v, &plan.moves);

    if (!is_dry_run) {
        if (plan.moves.n > 0 && !moves_start(t, &plan.moves, true))
            return;
        if (led > 0 && !elect_preferred_leaders(t, v, id, led))
            return;
        if (!view_read(t, v))
            return;
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "broker", id);
    row_int(&t->rows, "led", led);
    row_int(&t->rows, "changed", changed);
    row_print(&t->rows, is_dry_run ? "Broker {broker} leads {led} partitions. {changed} partitions would get "
                                     "another preferred leader.\n"
                                   : "Broker {broker} led {led} partitions. {changed} partitions have "
                                     "another preferred leader now.\n");
    row_end(&t->rows);
    if (is_dry_run)
        return;
    if (has_balancer && changed > 0)
        rows_printf(
            &t->rows,
            "The balancer gives it partitions to lead again after balancer.hold.ms, by default in a day.\n");
    if (count_led(v, id) > 0)
        tool_fail(
            t,
            "broker %d still leads %d partitions, which have no other replica in sync or are being moved: "
            "run this command again later, or move its replicas with `weir drain %d`",
            id, count_led(v, id), id);
}

/* ---- what the operator does next ---- */

static const struct DescribeQuorumResponse_ReplicaState *find_voter(
    const struct DescribeQuorumResponse_PartitionData *q, int32_t id)
{
    if (!q)
        return NULL;
    each (voter, q->current_voters)
        if (voter->replica_id == id)
            return voter;
    return NULL;
}

static void next_steps_print(struct tool *t, const struct view_broker *b,
                             const struct DescribeQuorumResponse_ReplicaState *voter)
{
    char directory[UUID_TEXT_LEN + 1];

    row_begin(&t->rows, NULL);
    row_int(&t->rows, "broker", b->id);
    row_int(&t->rows, "replicas", 0);
    row_bool(&t->rows, "voter", voter != NULL);
    row_end(&t->rows);
    rows_printf(&t->rows, "Broker %d has no replicas any more.\n\n", b->id);
    if (voter) {
        uuid_text(voter->replica_directory_id, directory);
        rows_printf(
            &t->rows,
            "This node is also a controller that votes. Replace it by another controller first:\n"
            "  weir metadata-quorum add-controller --command-config server.properties      on the new "
            "controller\n"
            "  weir metadata-quorum remove-controller --controller-id %d --controller-directory-id %s\n"
            "If the nodes have the setting controller.quorum.voters, change it on every node instead, and "
            "restart them one by one.\n\n",
            b->id, directory);
    }
    rows_printf(&t->rows, "To remove the broker from the cluster:\n");
    if (!b->fenced)
        rows_printf(&t->rows, "  weir server-stop --node-id %d      on %.*s\n", b->id, STR(b->host));
    rows_printf(&t->rows, "  weir cluster unregister --id %d\n", b->id);
}

/* ---- the drain ---- */

/* Copies a broker's entry, so that it outlives the view. */
static struct view_broker broker_copy(struct tool *t, const struct view_broker *b)
{
    struct view_broker copy = *b;

    copy.host = arena_copy(&t->arena, b->host);
    return copy;
}

/* Marks the broker as leaving, or cordons it if the cluster has no balancer. Failing to cordon it is only a
 * warning, so that a broker that is down can be drained too. Returns false after printing an error. */
static bool forbid_new_replicas(struct tool *t, const struct view *v, const struct view_broker *b)
{
    if (v->balancer)
        return membership_set_leaving(t, (struct ids){&b->id, 1}, true);
    const char *why = b->fenced ? "it isn't running" : set_cordoned(t, b->id, true);
    if (why)
        tool_warn(t, "The replicas are moved, but broker %d can't be cordoned, so it may get new ones: %s",
                  b->id, why);
    return true;
}

static void drain_broker(struct tool *t, struct view *v, struct view_broker b)
{
    const struct ids brokers = {&b.id, 1};
    const struct plan plan = plan_drain(&t->arena, v, brokers);
    struct waiting waiting = {.deadline = INT64_MAX};

    if (plan.why) {
        tool_fail(t, "broker %d can't be drained: %s", b.id, plan.why);
        return;
    }
    rows_printf(&t->rows, "%d partitions have a replica on broker %d. %s will be copied to other brokers.\n",
                plan.moves.n, b.id, text_of_bytes(&t->arena, plan.bytes));
    if (plan.fewer_racks > 0)
        tool_warn(t, "%d partitions will be in fewer racks than now.", plan.fewer_racks);
    if (plan.fewer_racks > 0 && view_balances_itself(v) && flag_number(&t->flags, "throttle") < 0)
        tool_warn(t, "The balancer doesn't make such moves, so all start at once and are not throttled. "
                     "Use --throttle to limit them.");
    if (flag_given(&t->flags, "dry-run"))
        return;
    if (plan.moves.n &&
        !screen_confirm(t, CONFIRM_REQUIRED,
                        "All replicas will be moved off broker %d, and it will get no new ones.", b.id))
        return;
    if (plan.moves.n && screen_is_terminal(t))
        rows_printf(&t->rows,
                    "Ctrl-C ends this display, not the moves. `weir drain %d --cancel` stops them.\n", b.id);
    if (!forbid_new_replicas(t, v, &b) || !drain_until_empty(t, brokers, plan.fewer_racks > 0, &waiting) ||
        !view_read(t, v))
        return;
    /* An earlier run may have been killed before it removed its throttle. */
    if (view_count_operator_moves(v) == 0 && !moves_unthrottle(t, v, &(struct assignments){0}))
        return;
    const struct DescribeQuorumResponse *q = view_describe_quorum(t, NULL);
    next_steps_print(t, &b, find_voter(q ? &q->topics.v[0].partitions.v[0] : NULL, b.id));
}

void cmd_drain(struct tool *t)
{
    char *end = "x";
    long id = strtol(tool_first_argument(t), &end, 10);
    struct view v;

    if (!*tool_first_argument(t) || *end || id < 0 || id > INT32_MAX) {
        tool_usage(
            t,
            "drain needs the id of a broker: `weir drain ID`; `weir cluster list-endpoints` shows the ids");
        return;
    }
    if (flag_given(&t->flags, "leaders") && flag_given(&t->flags, "cancel")) {
        tool_usage(t, "--leaders is done at once, and can't be cancelled. " HOW_TO_END_HOLDS);
        return;
    }
    if (!session_begin(t) || !view_read(t, &v))
        return;
    const struct view_broker *b = view_broker(&v, (int32_t)id);
    if (!b)
        tool_fail(
            t, "there is no broker %ld; `weir cluster list-endpoints --include-fenced-brokers` shows the ids",
            id);
    else if (flag_given(&t->flags, "cancel"))
        cancel_drain(t, &v, b);
    else if (v.has_hidden_topics)
        tool_fail(t,
                  "this user may not describe all topics, so broker %ld could keep partitions unnoticed: "
                  "connect as a user who has the operation Describe on the topic `*`",
                  id);
    else if (flag_given(&t->flags, "leaders"))
        drain_leaders(t, &v, b->id);
    else
        drain_broker(t, &v, broker_copy(t, b));
}
