/* `weir events`: reads the history of each node (broker/events), and prints them as one story, the oldest
 * event first. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "proto/event_codes.h"
#include "proto/event_topics.h"
#include "proto/schema/NodeEvents.h"
#include "tools/cli/commands.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"
#include "tools/client/missing_nodes.h"
#include <stdckdint.h>
#include <stdlib.h>

/* clang-format off */
const struct flag flags_events[] = {
    {"since", 0, FLAG_TEXT, "TIME", "24h", NULL, "begin at this time, such as 12h (ago), 7d or 2026-11-21T02:00 (UTC)"},
    {"until", 0, FLAG_TEXT, "TIME", NULL, NULL, "end at this time"},
    {"follow", 'f', FLAG_BOOL, NULL, NULL, NULL, "go on printing new events, until Ctrl-C"},
    {"kind", 0, FLAG_LIST, "KIND", NULL, NULL, "only these kinds: node, partition, balancer, change, group, client, loss, problem"},
    {"warnings", 0, FLAG_BOOL, NULL, NULL, NULL, "only warnings"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "only the events that concern this topic, or one of its partitions"},
    {"group", 0, FLAG_TEXT, "NAME", NULL, NULL, "only the events of this group"},
    {"user", 0, FLAG_TEXT, "NAME", NULL, NULL, "only what this user has done; without User:"},
    {"node", 0, FLAG_NUMBER, "ID", NULL, NULL, "only the events that this node has recorded"},
    {"limit", 'n', FLAG_NUMBER, "N", NULL, NULL, "only the newest N of these events"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { FOLLOW_MS = 1000, TIMEOUT_MS = 5000, RESPONSE_BYTES = 8 << 20, PAGES_MAX = 200, NODES_MAX = 1000 };

enum { REPETITION_GAP_MS = 30 * 60000 }; /* after a longer pause, a repeated event gets a line of its own */

typedef struct NodeEventsResponse_Event node_event;

/* How far a node's history has been read. A "poll" reads what is new on all nodes; --follow repeats it. */
struct place {
    int32_t node;
    int64_t after_id;
    bool was_missing, is_missing; /* in the previous poll, and in this one */
    /* These two fields last for one poll. */
    bool has_more;
    int32_t via; /* the broker that gets the request */
};

struct found {
    int32_t node;
    int arrival; /* keeps events of the same millisecond in the order in which they were read */
    node_event *event;
};

struct story {
    struct tool *t;
    int64_t since_ms, until_ms;
    bool follows;
    unsigned kinds; /* the wanted kinds, by bit_of_kind(); 0 means all */
    VECTOR(struct place) places;
    /* These three fields last for one poll. */
    VECTOR(struct found) found;
    struct missing_nodes missing;
    int n_responses;
};

/* ---- filters ---- */

static bool concerns_topic(const node_event *e, const char *topic)
{
    return slice_is(e->topic, topic) ||
           event_topics_have(e->topic_hashes.v, e->topic_hashes.n, event_topic_hash(SLICE(topic)));
}

/* Returns the bit that stands for this kind of event, or 0 if there is no such kind. */
static unsigned bit_of_kind(struct slice kind)
{
    static const char *const KINDS[] = {EVENT_KINDS};

    for (size_t i = 0; i < sizeof(KINDS) / sizeof(*KINDS); i++)
        if (slice_is(kind, KINDS[i]))
            return 1u << i;
    return 0;
}

/* Returns true if the event passes the filters of the flags. */
static bool is_wanted(const struct story *s, const node_event *e)
{
    const struct flags *f = &s->t->flags;
    const char *topic = flag_text(f, "topic");
    const char *group = flag_text(f, "group");
    const char *user = flag_text(f, "user");

    /* An event without an id is still being counted. --follow gets that event later, when it is complete. */
    if (s->follows && e->id <= 0)
        return false;
    if (e->time_ms > s->until_ms)
        return false;
    if (s->kinds && !(s->kinds & bit_of_kind(e->kind)))
        return false;
    if (flag_given(f, "warnings") && !e->is_warning)
        return false;
    if (topic && !concerns_topic(e, topic))
        return false;
    if (group && !slice_is(e->group, group))
        return false;
    return !user || slice_is(e->user, user);
}

/* ---- reading ---- */

static bool is_node_wanted(const struct story *s, int32_t node)
{
    return !flag_given(&s->t->flags, "node") || flag_number(&s->t->flags, "node") == node;
}

/* Returns the node's place, which is added if the node is new. Returns NULL if there are too many nodes. */
static struct place *find_place(struct story *s, int32_t node)
{
    each (place, s->places)
        if (place->node == node)
            return place;
    if (s->places.n == NODES_MAX)
        return NULL;
    *vector_add(&s->t->arena, &s->places) = (struct place){.node = node};
    return &s->places.v[s->places.n - 1];
}

static void want_node(struct story *s, int32_t node, int32_t via)
{
    struct place *p = find_place(s, node);

    if (p) {
        p->has_more = true;
        p->via = via;
    }
}

static struct client_call *request_page(struct story *s, const struct place *p)
{
    struct NodeEventsRequest *in = session_request(s->t, API_NodeEvents);
    struct client_call *call = session_queue_call(s->t, client_node(p->via), API_NodeEvents, in);

    /* A broker whose events aren't wanted still lists the other nodes. */
    *in = (struct NodeEventsRequest){.node_id = p->node,
                                     .after_id = p->after_id,
                                     .since_ms = is_node_wanted(s, p->node) ? s->since_ms : INT64_MAX};
    call->only_to_weir = true;
    call->response_more = RESPONSE_BYTES;
    return call;
}

/* Learns from a poll's first response about the nodes that Metadata leaves out: the brokers that are down,
 * and the controllers. A controller's events are requested through the `broker` that has responded. */
static void learn_nodes(struct story *s, const struct MetadataResponse *running, int32_t broker,
                        const struct NodeEventsResponse *page)
{
    missing_nodes_add_stopped(s->t, &s->missing, running, page->brokers.v, page->brokers.n);
    each_value (controller, page->controllers)
        if (is_node_wanted(s, controller))
            want_node(s, controller, broker);
}

static void add_page(struct story *s, struct place *p, const struct NodeEventsResponse *page)
{
    const int64_t before = p->after_id;

    each (e, page->events) {
        const struct found f = {p->node, s->found.n, e};

        p->after_id = max(e->id, p->after_id);
        if (is_wanted(s, e))
            *vector_add(session_arena(s->t), &s->found) = f;
    }
    p->has_more = page->has_more && p->after_id > before;
}

/* Asks each node that has more events for its next page. Returns false if no node had more. */
static bool read_pages(struct story *s, const struct MetadataResponse *running)
{
    const int n = s->places.n;
    struct client_call **calls = arena_array(session_arena(s->t), struct client_call *, n);
    bool has_asked = false;

    for (int i = 0; i < n; i++)
        calls[i] = s->places.v[i].has_more ? request_page(s, &s->places.v[i]) : NULL;
    session_wait(s->t);
    for (int i = 0; i < n; i++) {
        if (!calls[i])
            continue;
        const struct NodeEventsResponse *page =
            calls[i]->err ? &(struct NodeEventsResponse){0} : calls[i]->out;
        const int32_t node = s->places.v[i].node;

        has_asked = true;
        s->places.v[i].has_more = false;
        if (!missing_nodes_check(s->t, &s->missing, node, calls[i], page->error_code, page->error_message))
            continue;
        add_page(s, &s->places.v[i], page);
        if (s->n_responses++ == 0)
            learn_nodes(s, running, node, page);
    }
    return has_asked;
}

/* ---- repetitions ---- */

/* Returns true if repetitions of this event may be folded into one line. Events of the other kinds are steps
 * of the story, whose order matters. */
static bool may_repeat(const node_event *e)
{
    return slice_is(e->kind, EVENT_GROUP) || slice_is(e->kind, EVENT_CLIENT) ||
           slice_is(e->kind, EVENT_PROBLEM);
}

/* Adds the count, the end and the new names of `e` to the earlier event `sum`. */
static void add_repetition(struct arena *a, node_event *sum, const node_event *e)
{
    struct slice *names = arena_array(a, struct slice, EVENT_NAMES_MAX);
    int n = 0;

    for (int i = 0; i < sum->names.n + e->names.n && n < EVENT_NAMES_MAX; i++) {
        const struct slice name = i < sum->names.n ? sum->names.v[i] : e->names.v[i - sum->names.n];
        int at = 0;

        while (at < n && !slice_eq(names[at], name))
            at++;
        if (at == n)
            names[n++] = name;
    }
    sum->names.v = names;
    sum->names.n = n;
    sum->last_ms = max(e->last_ms, sum->last_ms);
    if (ckd_add(&sum->count, sum->count, e->count))
        sum->count = INT64_MAX;
}

/* Folds the repetitions of an event on one node into the first of them. For a cause that goes on, a node
 * keeps one event every few minutes, so that --since and --until can cut them; the user gets one line for
 * those that are left. The events must be sorted. */
static void fold_repetitions(struct story *s)
{
    struct arena *a = session_arena(s->t);
    struct map sums; /* by node and text */
    int n = 0;

    map_init(&sums, a->heap, 0);
    each (f, s->found) {
        const struct slice key = SLICE(arena_printf(a, "%d %s", f->node, arena_str(a, f->event->text)));
        node_event *sum = may_repeat(f->event) ? map_get(&sums, key) : NULL;

        if (sum && (double)f->event->time_ms - (double)sum->last_ms <= REPETITION_GAP_MS) {
            add_repetition(a, sum, f->event);
            continue;
        }
        if (may_repeat(f->event))
            (void)map_put(&sums, key, f->event);
        s->found.v[n++] = *f;
    }
    s->found.n = n;
    map_drop(&sums);
}

/* ---- printing ---- */

static int oldest_first(const void *a, const void *b)
{
    const struct found *x = a, *y = b;

    if (x->event->time_ms != y->event->time_ms)
        return x->event->time_ms < y->event->time_ms ? -1 : 1;
    return x->arrival - y->arrival;
}

/* Returns the event's text, such as "broker 3 fell out of sync: orders-0, orders-3 (40 in all, within 25
 * s)". */
static const char *sentence(struct arena *a, const node_event *e)
{
    const char *text = arena_str(a, e->text);
    const int64_t seconds = (e->last_ms - e->time_ms) / 1000;

    if (e->values.len > 0)
        return arena_printf(a, "%s: %s", text, arena_str(a, e->values));
    for (int i = 0; i < e->names.n && i < EVENT_NAMES_MAX; i++)
        text = arena_printf(a, "%s%s%s", text, i == 0 ? ": " : ", ", arena_str(a, e->names.v[i]));
    if (e->count <= 1 || e->count <= e->names.n)
        return text;
    const char *within = seconds > 0 ? arena_printf(a, ", within %s", text_of_duration(a, seconds)) : "";
    return arena_printf(a, "%s (%lld %s%s)", text, (long long)e->count,
                        e->names.n > 0 ? "in all" : "like this", within);
}

static void print_event(struct tool *t, const struct found *f)
{
    const node_event *e = f->event;
    struct arena *a = session_arena(t);
    const char *text = sentence(a, e);
    char time[MOMENT_TEXT_LEN + 1];
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_str(r, "time", moment_format(e->time_ms, time));
    row_int(r, "timeMs", e->time_ms);
    row_int(r, "lastMs", e->last_ms);
    row_int(r, "node", f->node);
    row_text(r, "kind", e->kind);
    row_bool(r, "isWarning", e->is_warning);
    row_str(r, "text", text);
    row_text(r, "user", e->user.len > 0 ? e->user : SLICE_NULL);
    row_text(r, "topic", e->topic.len > 0 ? e->topic : SLICE_NULL);
    row_text(r, "group", e->group.len > 0 ? e->group : SLICE_NULL);
    row_int(r, "count", e->count);
    rows_begin(r, "names", NULL);
    each_value (name, e->names)
        row_text(r, NULL, name);
    rows_end(r);
    row_end(r);

    const char *label = arena_printf(a, "%.19sZ %-4s node %d: ", time, e->is_warning ? "WARN" : "", f->node);
    screen_print_labeled(t, label, (int)strlen(label), text);
    tool_flush_if_full(t);
}

/* Warns of the nodes whose events couldn't be read. With --follow, a node is named only when it goes missing,
 * and not again in each poll. */
static void print_missing(struct story *s)
{
    struct tool *t = s->t;

    each (missing, s->missing) {
        struct place *p = find_place(s, missing->id);

        if (!p || !is_node_wanted(s, p->node))
            continue;
        p->is_missing = true;
        if (p->was_missing)
            continue;
        row_begin(&t->rows, NULL);
        row_str(&t->rows, "kind", "missing-node");
        const char *text = missing_node_describe(t, missing);
        row_end(&t->rows);
        tool_warn(t, "%s. The story lacks what that node has recorded", text);
    }
}

/* ---- the command ---- */

/* Reads the events that all nodes have recorded since the previous poll, and prints the newest `limit` of
 * them. */
static void poll_and_print(struct story *s, int64_t limit)
{
    struct tool *t = s->t;
    const struct MetadataResponse *running = session_list_brokers(t);

    if (!running)
        return;
    *s = (struct story){t, s->since_ms, s->until_ms, s->follows, s->kinds, .places = s->places};
    each (p, s->places)
        *p = (struct place){.node = p->node, .after_id = p->after_id, .was_missing = p->is_missing};
    each (broker, running->brokers)
        want_node(s, broker->node_id, broker->node_id);
    for (int pages = 0; pages < PAGES_MAX && !t->ended; pages++)
        if (!read_pages(s, running))
            break;
    if (t->ended)
        return;
    if (s->found.n > 0)
        qsort(s->found.v, (size_t)s->found.n, sizeof(*s->found.v), oldest_first);
    fold_repetitions(s);
    for (int i = s->found.n > limit ? s->found.n - (int)limit : 0; i < s->found.n; i++)
        print_event(t, &s->found.v[i]);
    print_missing(s);
    t->exit = s->n_responses > 0 ? EXIT_OK : EXIT_FAILED;
}

static void read_time(struct tool *t, const char *flag, int64_t *ms)
{
    const char *text = flag_text(&t->flags, flag);

    if (text && !moment_parse(text, io_wall_ms(t->io), ms) && !t->ended)
        tool_usage(t, "--%s takes a time, such as " MOMENT_EXAMPLES, flag);
}

/* Returns the bits of the kinds in `--kind node partition`, `--kind node,partition` or `--kind node,
 * partition`. */
static unsigned read_kinds(struct tool *t)
{
    const struct flag_value *words = flag_list(&t->flags, "kind");
    unsigned kinds = 0;

    for (int i = 0; i < words->n; i++)
        for (struct slice rest = SLICE(words->list[i]), kind; !t->ended && slice_cut(&rest, ',', &kind);) {
            kind = slice_trim(kind);
            kinds |= bit_of_kind(kind);
            if (kind.len > 0 && !bit_of_kind(kind))
                tool_usage(t, "there is no kind %.*s; `weir events --help` lists the kinds", STR(kind));
        }
    return kinds;
}

void cmd_events(struct tool *t)
{
    struct story s = {.t = t, .until_ms = INT64_MAX, .follows = flag_given(&t->flags, "follow")};
    const int64_t limit = flag_given(&t->flags, "limit") ? flag_number(&t->flags, "limit") : INT32_MAX;

    read_time(t, "since", &s.since_ms);
    read_time(t, "until", &s.until_ms);
    s.kinds = read_kinds(t);
    if (limit < 0 && !t->ended)
        tool_usage(t, "--limit takes a number that isn't negative");
    t->timeout_ms = TIMEOUT_MS;
    if (t->ended || !session_begin(t))
        return;
    poll_and_print(&s, limit);
    if (!s.follows && !t->ended && s.found.n == 0 && screen_is_terminal(t))
        rows_printf(&t->rows, "no such event since %s; --since goes further back\n",
                    flag_text(&t->flags, "since"));
    while (s.follows && !t->ended) {
        tool_flush(t);
        session_pause(t, FOLLOW_MS);
        session_reset_arena(t);
        poll_and_print(&s, INT32_MAX);
        t->ended = false; /* the cluster may recover */
    }
}
