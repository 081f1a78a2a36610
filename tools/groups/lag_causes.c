#include "tools/groups/lag_causes.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/findings.h"
#include "proto/lag_codes.h"
#include "tools/cli/screen.h"
#include "tools/client/load_reader.h"

enum {
    TIMEOUT_MS = 3000,
    VERDICT_BYTES = 2000,       /* the room in a response for each group */
    THROTTLED_MIN_PERCENT = 10, /* a quota is blamed only if a client waits for this share of the time */
};

/* ---- reading ---- */

static bool has_cause(const struct group *g, const char *cause)
{
    return g->verdict && slice_is(g->verdict->cause, cause);
}

/* Returns true if the coordinator's verdict blames the consumers. The coordinator sees only offsets, so the
 * leaders may then know the real cause: a quota, or a missing ACL. */
static bool blames_consumers(const struct group *g)
{
    return has_cause(g, LAG_TOO_SLOW) || has_cause(g, LAG_STUCK_PARTITION) || has_cause(g, LAG_UNDECIDED);
}

/* Returns true if the client has the id and the address of one of the group's members. A member's host has
 * the form /192.0.2.8, and a client's address lacks that slash. */
static bool is_member(const struct group *g, const load_row *client)
{
    for (const struct group_member *m = g->members; m < g->members + g->n_members; m++) {
        const size_t slash = slice_starts_with(m->host, "/");

        if (slice_eq(m->client, client->client_id) &&
            slice_eq(slice_of(m->host.p + slash, m->host.len - slash), client->address))
            return true;
    }
    return false;
}

static bool is_throttled(const load_row *client)
{
    return client->is_over_quota && 100 * client->throttled >= THROTTLED_MIN_PERCENT;
}

static bool is_denied(const load_row *client)
{
    return client->last_error == err_wire(E_TOPIC_AUTHORIZATION_FAILED);
}

static struct load_rows read_clients(struct tool *t, enum load_order order)
{
    struct cluster_load load;

    return load_read(t, order, LOAD_ROWS_MAX, true, &load) ? load.views[LOAD_CLIENTS] : (struct load_rows){0};
}

static const load_row *find_member(const struct group *g, struct load_rows clients,
                                   bool (*matches)(const load_row *))
{
    each (client, clients)
        if (matches(client) && is_member(g, client))
            return client;
    return NULL;
}

/* For each group whose consumers are blamed, looks in the brokers' load for a member that a quota slows down,
 * and for one that an ACL refuses. */
static void find_hindered_members(struct tool *t, struct groups *all)
{
    const struct load_rows waiting = read_clients(t, LOAD_BY_THROTTLE);
    const struct load_rows failing = read_clients(t, LOAD_BY_ERRORS);

    each (g, *all)
        if (blames_consumers(g)) {
            g->throttled = find_member(g, waiting, is_throttled);
            g->denied = find_member(g, failing, is_denied);
        }
}

void lag_causes_read(struct tool *t, struct groups *g)
{
    struct client_call **calls = arena_array(session_arena(t), struct client_call *, g->coordinators.n);
    bool wants_load = false;

    for (int i = 0; i < g->coordinators.n; i++) {
        const struct coordinator *c = &g->coordinators.v[i];
        struct GroupLagRequest *in = session_request(t, API_GroupLag);

        in->group_ids.v = c->ids.v;
        in->group_ids.n = c->ids.n;
        calls[i] = session_queue_call(t, client_node(c->node), API_GroupLag, in);
        calls[i]->only_to_weir = true;
        calls[i]->timeout_ns = TIMEOUT_MS * NS_PER_MS;
        calls[i]->response_more = (size_t)c->ids.n * VERDICT_BYTES;
    }
    session_wait(t);
    for (int i = 0; i < g->coordinators.n; i++) {
        const struct GroupLagResponse *out = calls[i]->out;

        if (calls[i]->err)
            continue;
        each (verdict, out->groups) {
            struct group *group = group_named(g, verdict->group_id);

            if (!group)
                continue;
            group->verdict = verdict;
            wants_load |= blames_consumers(group);
        }
    }
    if (wants_load)
        find_hindered_members(t, g);
}

/* ---- printing ---- */

/* Says where the group's oldest unread record waits, such as "orders-3 at offset 120, which client worker-1
 * at /192.0.2.8 reads". Returns NULL if the user may not describe the topic. */
static const char *place_text(struct arena *a, const struct group *g)
{
    const struct GroupLagResponse_Group *v = g->verdict;
    const char *text =
        arena_printf(a, "%s-%d at offset %lld", arena_str(a, v->topic), v->partition, (long long)v->offset);

    for (const struct group_member *m = g->members; m < g->members + g->n_members; m++)
        if (positions_find(&m->assigned, v->topic, v->partition))
            return arena_printf(a, "%s, which client %s at %s reads", text, arena_str(a, m->client),
                                arena_str(a, m->host));
    return v->topic.len > 0 ? text : NULL;
}

/* Returns the command that says more, after a semicolon, or an empty text. */
static const char *advice_text(struct arena *a, const struct group *g)
{
    const struct GroupLagResponse_Group *v = g->verdict;

    if (has_cause(g, LAG_STUCK_PARTITION) && v->keeps_restarting)
        return "; they probably crash at that record or soon after it, so look into their logs";
    if (has_cause(g, LAG_STUCK_PARTITION))
        return "; `weir top clients --sort errors` shows whether that client gets errors";
    if (!has_cause(g, LAG_OPEN_TRANSACTION))
        return "";
    return arena_printf(a,
                        "; `weir transactions describe-producers --topic %s --partition %d` shows the "
                        "producer's id, and `weir transactions list` its transaction",
                        arena_str(a, v->topic), v->partition);
}

static const char *hot_partition_text(struct arena *a, const struct hot_partition *hot)
{
    return arena_printf(a,
                        "%d %% of the lag lies in the hot partition %s-%d, which client %s at %s reads. More "
                        "consumers can't help%s, because only one consumer reads a partition: look for "
                        "skewed keys, or make that consumer faster",
                        hot->percent, arena_str(a, hot->topic), hot->partition,
                        arena_str(a, hot->member->client), arena_str(a, hot->member->host),
                        hot->member->assigned.n > 1 ? " except by taking over that client's other partitions"
                                                    : "");
}

/* Says why the group lags, with the most specific cause that is known. Returns NULL if the group keeps up. */
static const char *cause_text(struct arena *a, const struct group *g)
{
    const struct GroupLagResponse_Group *v = g->verdict;
    const bool has_place = has_cause(g, LAG_STUCK_PARTITION) || has_cause(g, LAG_OPEN_TRANSACTION) ||
                           has_cause(g, LAG_UNDECIDED);
    const char *place = has_place ? place_text(a, g) : NULL;

    if (g->denied)
        return arena_printf(
            a, "its client %s gets TOPIC_AUTHORIZATION_FAILED, so the ACLs don't let user %s use a topic",
            arena_str(a, g->denied->client_id), arena_str(a, g->denied->user));
    if (g->throttled)
        return arena_printf(a, "a quota makes its client %s wait for %.0f %% of the time",
                            arena_str(a, g->throttled->client_id), 100 * g->throttled->throttled);
    if (place)
        return arena_printf(a, "%s; the oldest record waits in %s%s", arena_str(a, v->detail), place,
                            advice_text(a, g));
    if (has_cause(g, LAG_TOO_SLOW) && g->hot.percent > 0)
        return arena_printf(a, "%s; %s", arena_str(a, v->detail), hot_partition_text(a, &g->hot));
    return v->cause.len > 0 ? arena_str(a, v->detail) : NULL;
}

static const char *lag_text(struct arena *a, const struct group *g, const char *cause)
{
    const struct GroupLagResponse_Group *v = g->verdict;
    const char *text = arena_printf(a, "Group %s", arena_str(a, g->id));

    if (v->age_ms < 0)
        return arena_printf(
            a, "%s: %s.", text,
            cause ?: "its lag in time is unknown, because a leader doesn't respond, or runs Kafka");
    if (!cause)
        return arena_printf(a, "%s keeps up: it is %s behind.", text, text_of_duration(a, v->age_ms / 1000));
    return arena_printf(a, "%s is %s%s behind%s%s: %s.", text, v->is_lower_bound ? "at least " : "",
                        text_of_duration(a, v->age_ms / 1000), v->trend.len > 0 ? ", and that is " : "",
                        arena_str(a, v->trend), cause);
}

/* Returns the sentences about the group's lag, its lost records, and the records that retention threatens.
 * The verdict's retention_used is in tenths of a percent. */
static const char *summary_text(struct arena *a, const struct group *g, const char *cause)
{
    const struct GroupLagResponse_Group *v = g->verdict;
    const char *text = lag_text(a, g, cause);

    if (v->lost_records > 0) {
        /* Without a cause, the sentence about the lag is dropped: the group may seem to keep up only because
         * no record is left. */
        const char *subject =
            cause ? arena_printf(a, "%s It", text) : arena_printf(a, "Group %s", arena_str(a, g->id));

        text = arena_printf(a, "%s has lost records: %lld had been deleted before the group committed them.",
                            subject, (long long)v->lost_records);
    }
    if (v->retention_used >= 10 * finding_kinds[FINDING_RETENTION_OVERTAKES].limit)
        text = arena_printf(
            a,
            "%s Retention will soon delete records that it hasn't read: %d %% of the retention is used up.",
            text, v->retention_used / 10);
    return text;
}

static struct slice cause_word(const struct group *g)
{
    if (g->denied)
        return SLICE(LAG_NOT_AUTHORIZED);
    if (g->throttled)
        return SLICE(LAG_QUOTA);
    return g->verdict->cause.len > 0 ? g->verdict->cause : SLICE_NULL;
}

const char *lag_cause_in_short(struct arena *a, const struct group *group)
{
    const struct GroupLagResponse_Group *v = group->verdict;
    const char *text = v && v->age_ms >= 0 ? text_of_duration(a, v->age_ms / 1000) : "-";

    if (!v || v->cause.len == 0)
        return text;
    if (v->is_lower_bound && v->age_ms >= 0)
        text = arena_printf(a, "at least %s", text);
    if (v->trend.len > 0)
        text = arena_printf(a, "%s, %s", text, arena_str(a, v->trend));
    return arena_printf(a, "%s, %s", text, arena_str(a, cause_word(group)));
}

void lag_cause_print(struct tool *t, const struct group *group)
{
    const struct GroupLagResponse_Group *v = group->verdict;
    struct rows *r = &t->rows;

    if (!v)
        return;
    const char *cause = cause_text(session_arena(t), group);
    const char *summary = summary_text(session_arena(t), group, cause);

    row_begin(r, "lagInTime");
    row_optional(r, "ms", v->age_ms >= 0, v->age_ms);
    row_bool(r, "isLowerBound", v->is_lower_bound);
    row_text(r, "trend", v->trend.len > 0 ? v->trend : SLICE_NULL);
    row_text(r, "cause", cause_word(group));
    row_str(r, "detail", cause);
    row_int(r, "retentionUsedPercent", v->retention_used / 10);
    row_int(r, "lostRecords", v->lost_records);
    row_str(r, "summary", summary);
    row_end(r);
    if (summary && screen_is_terminal(t)) {
        rows_printf(r, "\n");
        screen_print_labeled(t, "", 0, summary);
    } else if ((cause || v->lost_records > 0) && screen_is_redirected(t)) {
        tool_warn(t, "%s", summary);
    }
}
