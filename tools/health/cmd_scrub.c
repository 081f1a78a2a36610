/* `weir scrub`: has the brokers read their logs now, and shows the damage that they find and what becomes of
 * it. With --skip, it has the leader give up records that no replica has. The brokers do the work by
 * themselves (proto/scrub_codes.h); the command polls them. */
#include "base/text/text.h"
#include "base/text/units.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/view_reader.h"
#include "tools/health/missing_starts.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_scrub[] = {
    {"topic", 't', FLAG_TEXT, "TOPIC", NULL, NULL, "scrub only this topic"},
    {"partition", 0, FLAG_NUMBER, "N", NULL, NULL, "scrub only this partition of the topic"},
    {"broker", 0, FLAG_NUMBER, "ID", NULL, NULL, "scrub only the replicas on this broker"},
    {"skip", 0, FLAG_TEXT, "FIRST-LAST", NULL, NULL, "instead of scrubbing, give up the damaged records of the partition at these offsets, so that consumers and new replicas pass over them"},
    {"accept-missing-starts", 0, FLAG_BOOL, NULL, NULL, NULL, "instead of scrubbing, give up the oldest offsets of all partitions as far as no replica has them, as after old segments were removed by hand"},
    {"timeout", 0, FLAG_NUMBER, "SECONDS", "60", NULL, "how long to wait for repairs, or for records to be given up"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { POLL_FIRST_MS = 20, POLL_MAX_MS = 1000, STALLED_MINUTES = 30, TIMEOUT_MAX_SECONDS = 1000000 };

struct polled_broker {
    int32_t id;
    const char *failure;             /* why the broker isn't polled any more; NULL while it is */
    const struct ScrubResponse *out; /* the broker's last response; NULL after a failure */
    bool has_responded;
    struct uuid incarnation; /* from the first response; another one means that the broker has restarted */
    int32_t partitions;      /* how many partitions the broker had to read at first */
    int64_t progress;        /* a number that changes while the broker works */
    int64_t progress_ns;     /* when `progress` last changed */
};

struct run {
    struct tool *t;
    struct ScrubRequest selection;
    VECTOR(struct polled_broker) brokers;
    int poll_ms;
};

struct broker_finding {
    int32_t broker;
    const struct ScrubResponse_Finding *f;
};

/* The sums over the last responses. */
struct totals {
    int64_t partitions, partitions_left, unverified;
    double bytes_left;
    int64_t outcomes[SCRUB_OUTCOMES];
};

/* ---- the arguments ---- */

/* Parses the FIRST-LAST of --skip into the request. Returns false if the text is invalid. */
static bool parse_skipped_offsets(const char *text, struct ScrubRequest *in)
{
    struct slice last = SLICE(text);
    struct slice first;

    return slice_cut(&last, '-', &first) && slice_int(first, 0, INT64_MAX - 1, &in->first_offset) &&
           slice_int(last, in->first_offset, INT64_MAX - 1, &in->last_offset);
}

/* Checks the flags, and stores what they select in the request. Returns false after printing an error. */
static bool read_selection(struct tool *t, struct ScrubRequest *in)
{
    const char *topic = flag_text(&t->flags, "topic");
    const char *skip = flag_text(&t->flags, "skip");
    bool accepts_starts = flag_given(&t->flags, "accept-missing-starts");
    bool has_partition = flag_given(&t->flags, "partition");
    int64_t partition = has_partition ? flag_number(&t->flags, "partition") : -1;
    int64_t timeout = flag_number(&t->flags, "timeout");

    proto_defaults(&ScrubRequest_type, in);
    in->topic = topic ? SLICE(topic) : SLICE_NULL;
    in->partition = (int32_t)partition;
    if (has_partition && (!topic || partition < 0 || partition > INT32_MAX))
        tool_usage(t, "--partition needs the number of a partition, and --topic");
    else if (timeout < 0 || timeout > TIMEOUT_MAX_SECONDS)
        tool_usage(t, "--timeout must be between 0 and %d seconds", TIMEOUT_MAX_SECONDS);
    else if (!skip && !accepts_starts && flag_given(&t->flags, "dry-run"))
        tool_usage(t, "--dry-run is only for --skip and --accept-missing-starts");
    else if (accepts_starts && (skip || flag_given(&t->flags, "broker")))
        tool_usage(t, "--accept-missing-starts takes neither --skip nor --broker: it concerns all replicas");
    else if (skip && (!has_partition || flag_given(&t->flags, "broker")))
        tool_usage(t, "--skip needs --topic and --partition, and no --broker: it concerns all replicas");
    else if (skip && !parse_skipped_offsets(skip, in))
        tool_usage(t, "--skip needs the first and the last offset, such as 1470-1499");
    return !t->ended;
}

/* Adds the broker to run->brokers, which is sorted by id, unless it is there already or --broker names
 * another. */
static void add_broker(struct run *run, const struct view *v, int32_t id)
{
    const struct view_broker *known = view_broker(v, id);
    int at = 0;

    if (flag_given(&run->t->flags, "broker") && id != flag_number(&run->t->flags, "broker"))
        return;
    while (at < run->brokers.n && run->brokers.v[at].id < id)
        at++;
    if (at == run->brokers.n || run->brokers.v[at].id != id)
        *vector_insert(&run->t->arena, &run->brokers, at) =
            (struct polled_broker){.id = id, .failure = known && !known->fenced ? NULL : "it is down"};
}

/* Finds the brokers that have a selected replica. Returns false after printing an error. */
static bool choose_brokers(struct run *run)
{
    const struct ScrubRequest *in = &run->selection;
    struct tool *t = run->t;
    struct view v;

    if (!view_read_replicas(t, &v))
        return false;
    for (int i = 0; !in->topic.p && i < v.n_brokers; i++)
        add_broker(run, &v, v.brokers[i].id);
    for (const struct view_partition *p = v.partitions; p < v.partitions + v.n_partitions; p++)
        if (in->topic.p && slice_eq(p->topic, in->topic) && (in->partition < 0 || p->id == in->partition))
            for (int i = 0; i < p->n; i++)
                add_broker(run, &v, p->v[i].broker);
    if (in->topic.p && !view_partition(&v, in->topic, 0))
        tool_fail(t, "there is no topic %s; `weir topics --list` shows them", flag_text(&t->flags, "topic"));
    else if (in->partition >= 0 && !view_partition(&v, in->topic, in->partition))
        tool_fail(t, "topic %s has no partition %d", flag_text(&t->flags, "topic"), in->partition);
    else if (run->brokers.n == 0)
        tool_fail(t, "there is no such broker%s", in->topic.p ? " among the replicas" : "");
    return !t->ended;
}

/* ---- polling ---- */

/* Returns why a Scrub call has failed, or NULL if the broker has responded without an error. */
static const char *failure_text(struct tool *t, const struct client_call *call)
{
    const struct ScrubResponse *out = call->out;

    if (call->err == E_UNSUPPORTED_VERSION)
        return "this command needs weir, and the broker runs Apache Kafka";
    if (call->err)
        return arena_printf(&t->arena, "it doesn't respond (%s)", err_text(call->err));
    return out->error_code ? tool_error_text(t, out->error_code, SLICE_NULL) : NULL;
}

/* Stores a broker's response. Returns NULL, or why polling this broker is of no further use: it has
 * restarted, and so forgotten the scrub, or it has made no progress for STALLED_MINUTES. */
static const char *take_response(struct polled_broker *b, const struct ScrubResponse *out, int64_t now)
{
    int64_t progress = out->bytes_scrubbed ^ out->partitions_left;

    if (!b->has_responded)
        *b = (struct polled_broker){.id = b->id,
                                    .has_responded = true,
                                    .incarnation = out->incarnation,
                                    .partitions = out->partitions_left,
                                    .progress_ns = now};
    if (!uuid_eq(out->incarnation, b->incarnation))
        return "it has restarted";
    if (progress != b->progress || out->partitions_left <= 0)
        b->progress_ns = now;
    b->progress = progress;
    if (now - b->progress_ns > STALLED_MINUTES * 60 * NS_PER_S)
        return "it has stopped making progress; `weir status` shows whether a disk hangs";
    b->out = out;
    return NULL;
}

static struct totals add_up(const struct run *run)
{
    struct totals sum = {0};

    each (b, run->brokers) {
        if (!b->out)
            continue;
        sum.partitions += b->partitions;
        sum.partitions_left += max(b->out->partitions_left, 0);
        sum.unverified += max(b->out->unverified_replicas, 0);
        sum.bytes_left += b->out->bytes_left > 0 ? (double)b->out->bytes_left : 0;
        each (finding, b->out->findings)
            sum.outcomes[finding->outcome]++;
    }
    return sum;
}

static bool are_outcomes_known(const struct ScrubResponse *out)
{
    each (finding, out->findings)
        if (finding->outcome < 0 || finding->outcome >= SCRUB_OUTCOMES)
            return false;
    return true;
}

/* Sends the action to all brokers that haven't failed, and returns the sums of their responses. The earlier
 * responses are freed. */
static struct totals poll_brokers(struct run *run, enum scrub_action action)
{
    struct tool *t = run->t;

    session_reset_arena(t);
    struct client_call **calls = arena_array(session_arena(t), *calls, run->brokers.n);
    run->selection.action = (int8_t)action;
    for (int i = 0; i < run->brokers.n; i++)
        if (!run->brokers.v[i].failure)
            calls[i] = session_queue_call(t, client_node(run->brokers.v[i].id), API_Scrub, &run->selection);
    session_wait(t);
    const int64_t now = session_now(t);
    for (int i = 0; i < run->brokers.n; i++) {
        struct polled_broker *b = &run->brokers.v[i];

        b->out = NULL;
        if (!calls[i])
            continue;
        b->failure = failure_text(t, calls[i]);
        if (!b->failure && !are_outcomes_known(calls[i]->out))
            b->failure = "its response is invalid";
        if (!b->failure)
            b->failure = take_response(b, calls[i]->out, now);
    }
    return add_up(run);
}

/* Waits, and asks the brokers for their status. The wait doubles each time, so that a short scrub ends at
 * once, and a long one sends few requests. */
static struct totals poll_again(struct run *run)
{
    run->poll_ms = run->poll_ms == 0 ? POLL_FIRST_MS : min(2 * run->poll_ms, POLL_MAX_MS);
    session_pause(run->t, run->poll_ms);
    return poll_brokers(run, SCRUB_STATUS);
}

static int64_t count_repairs(const struct totals *sum)
{
    return sum->outcomes[SCRUB_REPAIRING] + sum->outcomes[SCRUB_REPAIR_WAITS];
}

static int64_t count_damaged(const struct totals *sum)
{
    return count_repairs(sum) + sum->outcomes[SCRUB_LOST];
}

static int64_t deadline_ns(struct tool *t)
{
    return session_now(t) + flag_number(&t->flags, "timeout") * NS_PER_S;
}

/* Returns false, and reports the first failure, if no broker has responded to the last poll. */
static bool check_any_responded(struct run *run)
{
    each (broker, run->brokers)
        if (broker->out)
            return true;
    tool_fail(run->t, "no broker can scrub; broker %d: %s", run->brokers.v[0].id, run->brokers.v[0].failure);
    return false;
}

/* ---- the results of a scrub ---- */

static int compare_findings(const void *a, const void *b)
{
    const struct broker_finding *x = a, *y = b;
    int by_topic = slice_cmp(x->f->topic, y->f->topic);

    if (by_topic)
        return by_topic;
    if (x->f->partition != y->f->partition)
        return x->f->partition < y->f->partition ? -1 : 1;
    if (x->f->first_offset != y->f->first_offset)
        return x->f->first_offset < y->f->first_offset ? -1 : 1;
    return (x->broker > y->broker) - (x->broker < y->broker);
}

static void print_finding(struct rows *r, const struct broker_finding *found)
{
    static const struct {
        const char *name, *text;
    } outcomes[SCRUB_OUTCOMES] = {
        [SCRUB_REPAIRED] = {"repaired", "damaged, and repaired"},
        [SCRUB_REPAIRING] = {"repairing", "damaged, and being repaired"},
        [SCRUB_REPAIR_WAITS] = {"waiting",
                                "damaged; the repair waits for another replica, or for disk space"},
        [SCRUB_LOST] = {"lost", "damaged, and no replica has these records"},
        [SCRUB_REINDEXED] = {"reindexed", "an index was wrong, and is rebuilt"},
        [SCRUB_UNREADABLE] = {"unreadable", "it can't be read; the broker's log says why"}};
    const struct ScrubResponse_Finding *f = found->f;

    row_begin(r, NULL);
    row_text(r, "topic", f->topic);
    row_int(r, "partition", f->partition);
    row_int(r, "broker", found->broker);
    row_optional(r, "firstOffset", f->first_offset >= 0, f->first_offset);
    row_optional(r, "lastOffset", f->first_offset >= 0, f->last_offset);
    row_str(r, "outcome", outcomes[f->outcome].name);
    row_label(r, "outcome", "%s", outcomes[f->outcome].text);
    row_print(r,
              f->first_offset >= 0
                  ? "{topic}-{partition} on broker {broker}, offsets {firstOffset}-{lastOffset}: {outcome}\n"
                  : "{topic}-{partition} on broker {broker}: {outcome}\n");
    row_end(r);
}

static bool is_same_loss(const struct ScrubResponse_Finding *a, const struct ScrubResponse_Finding *b)
{
    return a && slice_eq(a->topic, b->topic) && a->partition == b->partition &&
           a->first_offset == b->first_offset && a->last_offset == b->last_offset;
}

/* Prints the findings of all brokers, and then the --skip command for each lost range. Several replicas
 * report the same loss, and sorting puts those findings side by side. */
static void print_findings(struct run *run)
{
    struct rows *r = &run->t->rows;
    VECTOR(struct broker_finding) all = {0};
    const struct ScrubResponse_Finding *lost = NULL;

    each (b, run->brokers)
        if (b->out)
            each (finding, b->out->findings)
                *vector_add(&run->t->arena, &all) = (struct broker_finding){b->id, finding};
    if (all.n > 1)
        qsort(all.v, (size_t)all.n, sizeof(*all.v), compare_findings);
    rows_begin(r, "findings", NULL);
    each (found, all)
        print_finding(r, found);
    rows_end(r);
    each (found, all) {
        const struct ScrubResponse_Finding *f = found->f;

        if (f->outcome != SCRUB_LOST || is_same_loss(lost, f))
            continue;
        if (!lost)
            rows_printf(r,
                        "To give up the lost records, so that consumers and new replicas pass over them:\n");
        rows_printf(r, "    weir scrub --topic %.*s --partition %d --skip %lld-%lld%s\n", STR(f->topic),
                    f->partition, (long long)f->first_offset, (long long)f->last_offset,
                    tool_connection_flags(run->t, &run->t->arena));
        lost = f;
    }
}

/* Returns why the broker's scrub is incomplete, or NULL if the broker has scrubbed and reported
 * everything. */
static const char *shortfall_text(struct tool *t, const struct polled_broker *b)
{
    if (b->failure)
        return b->failure;
    if (b->out->offline_log_dirs > 0)
        return "a log directory has failed";
    if (b->out->findings_left_out > 0)
        return arena_printf(&t->arena, "%d more findings aren't listed; --topic narrows them",
                            b->out->findings_left_out);
    if (b->out->unverified_replicas > 0)
        return arena_printf(&t->arena, "the other brokers have yet to confirm %d of its replicas",
                            b->out->unverified_replicas);
    return NULL;
}

static const char *outcome_summary(const struct totals *sum)
{
    if (count_damaged(sum) > 0)
        return "damage remains";
    if (sum->outcomes[SCRUB_REPAIRED] + sum->outcomes[SCRUB_REINDEXED] > 0)
        return "all damage is repaired";
    return "no damage was found";
}

static void print_results(struct run *run, const struct totals *sum)
{
    struct tool *t = run->t;
    struct rows *r = &t->rows;
    bool complete = sum->outcomes[SCRUB_UNREADABLE] == 0;

    row_begin(r, NULL);
    print_findings(run);
    rows_begin(r, "incomplete",
               &(const struct layout){.line = "The scrub of broker {broker} is incomplete: {reason}.\n"});
    each (broker, run->brokers) {
        const char *reason = shortfall_text(t, broker);

        if (!reason)
            continue;
        complete = false;
        row_begin(r, NULL);
        row_int(r, "broker", broker->id);
        row_str(r, "reason", reason);
        row_end(r);
    }
    rows_end(r);
    row_int(r, "replicas", sum->partitions);
    rows_printf(r, "Scrubbed %lld replica%s: %s.\n", (long long)sum->partitions,
                sum->partitions == 1 ? "" : "s", outcome_summary(sum));
    row_end(r);
    t->exit = complete && count_damaged(sum) == 0 ? EXIT_OK : EXIT_FAILED;
}

/* Starts the scrub, and waits as long as the brokers read. The repairs that follow are awaited only for
 * --timeout. */
static void scrub_and_wait(struct run *run)
{
    struct tool *t = run->t;
    struct totals sum = poll_brokers(run, SCRUB_START);

    if (!check_any_responded(run))
        return;
    for (; sum.partitions_left > 0; sum = poll_again(run))
        screen_progress(
            t, "Reading: %lld of %lld replicas and %s are left. After Ctrl-C the brokers go on.",
            (long long)sum.partitions_left, (long long)sum.partitions,
            text_of_bytes(session_arena(t), sum.bytes_left < 1e18 ? (int64_t)sum.bytes_left : INT64_MAX));
    for (int64_t until = deadline_ns(t); count_repairs(&sum) + sum.unverified > 0 && session_now(t) < until;
         sum = poll_again(run))
        screen_progress(t, "Waiting for %lld repair%s, and for %lld unverified replica%s.",
                        (long long)count_repairs(&sum), count_repairs(&sum) == 1 ? "" : "s",
                        (long long)sum.unverified, sum.unverified == 1 ? "" : "s");
    screen_progress(t, "%s", "");
    print_results(run, &sum);
}

/* ---- --skip ---- */

static bool confirm_skip(struct run *run, const char *what)
{
    struct tool *t = run->t;

    each (b, run->brokers)
        if (b->failure)
            tool_warn(t, "broker %d may still have these records, and would repair the others, but %s", b->id,
                      b->failure);
    return screen_confirm(
        t, CONFIRM_REQUIRED,
        "The damaged records at %s will be given up for good. Consumers will pass over them.", what);
}

/* Asks the leader to give up the offsets. Returns true if the leader still has damage there; once it has
 * none, it answers INVALID_REQUEST. A leader forgets the request if it loses the leadership, so the caller
 * repeats the request until then. */
static bool send_skip(struct run *run)
{
    struct tool *t = run->t;

    run->selection.action = SCRUB_SKIP;
    session_forget_leaders(t);
    const struct ScrubResponse *out = session_send(
        t, client_leader(run->selection.topic, run->selection.partition), API_Scrub, &run->selection);
    const enum err err = out ? err_of_wire(out->error_code) : E_OK;
    if (err && err != E_INVALID_REQUEST && err != E_OPERATION_NOT_ATTEMPTED &&
        err != E_NOT_LEADER_OR_FOLLOWER)
        tool_fail(t, "the leader refuses to skip the offsets: %s",
                  tool_error_text(t, out->error_code, SLICE_NULL));
    return err != E_INVALID_REQUEST;
}

/* Has the leader give up the damaged records, and waits until no replica reports damage at those offsets. */
static void skip_and_wait(struct run *run)
{
    const struct ScrubRequest *in = &run->selection;
    struct tool *t = run->t;
    const char *what = arena_printf(&t->arena, "offsets %lld-%lld of %.*s-%d", (long long)in->first_offset,
                                    (long long)in->last_offset, STR(in->topic), in->partition);
    struct totals sum = poll_brokers(run, SCRUB_STATUS);
    bool leader_is_damaged = true;

    if (check_any_responded(run) && count_damaged(&sum) == 0)
        tool_fail(t, "no damage is known at %s, so nothing was skipped; `weir scrub` looks for damage", what);
    if (t->ended || !confirm_skip(run, what))
        return;
    for (int64_t until = deadline_ns(t); leader_is_damaged || count_damaged(&sum) > 0;
         sum = poll_again(run)) {
        leader_is_damaged = leader_is_damaged && send_skip(run);
        if (!t->ended && (leader_is_damaged || count_damaged(&sum) > 0) && session_now(t) > until)
            tool_fail(t,
                      "%s are still damaged; the brokers keep trying, and their logs say what is in the way",
                      what);
        if (t->ended)
            return;
    }
    row_begin(&t->rows, NULL);
    row_text(&t->rows, "topic", in->topic);
    row_int(&t->rows, "partition", in->partition);
    row_int(&t->rows, "firstOffset", in->first_offset);
    row_int(&t->rows, "lastOffset", in->last_offset);
    rows_printf(&t->rows, "Consumers and replicas now pass over the lost records at %s.\n", what);
    row_end(&t->rows);
}

void cmd_scrub(struct tool *t)
{
    struct run run = {.t = t};

    if (!read_selection(t, &run.selection) || !session_begin(t) || !choose_brokers(&run))
        return;
    if (flag_given(&t->flags, "skip"))
        skip_and_wait(&run);
    else if (flag_given(&t->flags, "accept-missing-starts"))
        missing_starts_accept(t, run.selection.topic, run.selection.partition);
    else
        scrub_and_wait(&run);
}
