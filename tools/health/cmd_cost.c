/* `weir cost`: shows the bytes that cross zones and lie on the disks, and the changes that would save most. */
#include "base/text/duration.h"
#include "base/text/units.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/cost_facts.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_cost[] = {
    {"price-traffic", 0, FLAG_TEXT, "PRICE", NULL, NULL, "the price of a GB between zones, for sender and receiver together, such as 0.02"},
    {"price-disk", 0, FLAG_TEXT, "PRICE", NULL, NULL, "the price of a GB of records on a broker's disk for a month"},
    {"price-bucket", 0, FLAG_TEXT, "PRICE", NULL, NULL, "the price of a GB in the bucket for a month"},
    {"unread-after", 0, FLAG_TEXT, "DURATION", "7d", NULL, "name a topic that nobody has read for this long, such as 36h or 35d"},
    {"limit", 'n', FLAG_NUMBER, "N", "5", NULL, "show at most N topics, N users and N changes"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 15000, DAY_MS = 24 * 3600 * 1000 };
#define PRICE_MAX 1e9

/* Sizes come from brokers, so a sum may be too large for an integer. */
static int64_t whole_bytes(double bytes)
{
    return (int64_t)min(bytes + 0.5, 1e18);
}

static void add_bytes(struct tool *t, const char *key, double bytes)
{
    row_int(&t->rows, key, whole_bytes(bytes));
    row_label(&t->rows, key, "%s", text_of_bytes(session_arena(t), whole_bytes(bytes)));
}

static bool has_price(const struct cost_facts *f, struct bill bill)
{
    return (f->prices.traffic >= 0 && bill.traffic > 0) || (f->prices.disk >= 0 && bill.disk > 0);
}

static void add_money(struct tool *t, const struct cost_facts *f, struct bill bill)
{
    if (has_price(f, bill))
        row_number(&t->rows, "moneyPerMonth", cost_money(f, bill), 2);
    else
        row_str(&t->rows, "moneyPerMonth", NULL);
}

/* ---- what the figures rest on ---- */

static void add_note(struct tool *t, const char *text)
{
    row_str(&t->rows, NULL, text);
    screen_print_item(t, 0, "-", text);
}

static void note_times(struct tool *t, const struct cost_facts *f)
{
    const struct cost_broker *shortest = f->brokers.v;
    int64_t longest_ms = 0;

    each (broker, f->brokers) {
        shortest = broker->observed_ms < shortest->observed_ms ? broker : shortest;
        longest_ms = max(longest_ms, broker->observed_ms);
    }
    const char *least = text_of_duration(f->arena, shortest->observed_ms / 1000);
    const char *text = arena_printf(f->arena, "A month's traffic is projected from the last %s",
                                    text_of_duration(f->arena, longest_ms / 1000));

    if (shortest->observed_ms < min(longest_ms / 2, (int64_t)DAY_MS))
        text = arena_printf(f->arena, "%s, but on broker %d only from %s", text, shortest->id, least);
    if (shortest->observed_ms < DAY_MS)
        text = arena_printf(f->arena, "%s. Less than a day may show only a peak or a lull", text);
    add_note(t, arena_printf(f->arena, "%s.", text));
}

static void note_unwatched_topics(struct tool *t, const struct cost_facts *f)
{
    const struct cost_broker *youngest = NULL;
    int n = 0;

    each (topic, f->topics) {
        if (!cost_lacks_watching(f, topic))
            continue;
        n++;
        if (!youngest || topic->youngest.uptime_ms < youngest->uptime_ms)
            youngest = &topic->youngest;
    }
    if (!youngest)
        return;
    const char *run_time = text_of_duration(f->arena, youngest->uptime_ms / 1000);
    const char *state =
        youngest->uptime_ms > 0 ? arena_printf(f->arena, "has run for %s", run_time) : "hasn't reported";

    add_note(t, arena_printf(f->arena,
                             "Topics of which it is unknown whether anybody reads them: %d. For each broker "
                             "of a topic, that takes %s of watching, and broker %d %s.",
                             n, text_of_duration(f->arena, f->unread_after_ms / 1000), youngest->id, state));
}

/* Returns the ids of the running brokers that have no broker.rack, or an empty text. */
static const char *list_brokers_without_rack(const struct cost_facts *f)
{
    const char *ids = "";

    each (broker, f->brokers)
        if (view_broker(&f->view, broker->id)->rack.len == 0)
            ids = arena_printf(f->arena, "%s%s%d", ids, *ids ? ", " : "", broker->id);
    return ids;
}

static void note_zones(struct tool *t, const struct cost_facts *f)
{
    const char *without_rack = list_brokers_without_rack(f);
    const char *cause =
        "client.rack.ranges doesn't tell the peer's zone; `weir top clients` shows the addresses";
    double all = 0, unknown = 0;

    if (f->n_zones == 0) {
        add_note(t, "No broker has a broker.rack, so weir can't tell which bytes cross zones.");
        return;
    }
    for (int i = 0; i < COST_TOTALS; i++) {
        all += f->total.rates[i];
        unknown += i % COST_ZONES == ZONE_UNKNOWN ? f->total.rates[i] : 0;
    }
    if (*without_rack) {
        add_note(t, arena_printf(f->arena, "Brokers without a broker.rack, whose traffic has no zone: %s.",
                                 without_rack));
        cause = "the zone of the broker or of its peer is unknown";
    }
    if (unknown > all / 100)
        add_note(t, arena_printf(f->arena,
                                 "For %.0f %% of the bytes, %s. The estimate is that %d in %d of these bytes "
                                 "cross zones.",
                                 100 * unknown / all, cause, f->n_zones - 1, f->n_zones));
    each_value (rack, f->foreign_racks)
        add_note(t,
                 arena_printf(f->arena,
                              "client.rack.ranges has the rack %.*s, which is no broker's broker.rack. Its "
                              "consumers read from leaders, and all its traffic counts as between zones.",
                              STR(rack)));
}

/* Returns the bytes of a month that consumers are known to read in other zones. */
static double far_reads(const struct cost_row *row)
{
    return row->rates[cost_index(FLOW_CONSUMERS, ZONE_OTHER)] * COST_MONTH_S;
}

static int most_far_reads_first(const void *a, const void *b)
{
    const struct cost_row *x = &((const struct cost_user *)a)->row, *y = &((const struct cost_user *)b)->row;

    return (far_reads(x) < far_reads(y)) - (far_reads(x) > far_reads(y)) ?: slice_cmp(x->name, y->name);
}

/* With client.rack.ranges set, no advice is left for these consumers, so a note explains their traffic. */
static void note_far_reads(struct tool *t, const struct cost_facts *f)
{
    enum { USERS_NAMED = 3 };
    const double bytes = far_reads(&f->total);
    const char *names = "";

    if (!f->has_rack_ranges || bytes <= f->bill.traffic / 100)
        return;
    struct cost_user *users = arena_array(f->arena, struct cost_user, f->users.n);

    memcpy(users, f->users.v, (size_t)f->users.n * sizeof(*users));
    qsort(users, (size_t)f->users.n, sizeof(*users), most_far_reads_first);
    for (int i = 0; i < min(f->users.n, (int)USERS_NAMED) && far_reads(&users[i].row) > bytes / 100; i++)
        names = arena_printf(f->arena, "%s%s%.*s (%.0f %%)", names,
                             i > 0 ? ", " : " The users with most of it: ", STR(users[i].row.name),
                             100 * far_reads(&users[i].row) / bytes);
    add_note(t, arena_printf(f->arena,
                             "Consumers still read %s a month from other zones. A consumer does that if its "
                             "library is old or isn't redirected (see `weir top clients`), if it has a "
                             "client.rack of its own, if it is in a share group, or if its zone has no "
                             "replica in sync.%s%s",
                             text_of_bytes(f->arena, whole_bytes(bytes)), names, *names ? "." : ""));
}

static void print_notes(struct tool *t, const struct cost_facts *f, const struct cost_gaps *gaps)
{
    rows_printf(&t->rows, "\nNotes:\n");
    rows_begin(&t->rows, "notes", NULL);
    if (f->brokers.n > 0)
        note_times(t, f);
    note_unwatched_topics(t, f);
    note_zones(t, f);
    note_far_reads(t, f);
    each (node, gaps->nodes)
        add_note(t, arena_printf(f->arena, "The traffic that broker %d has served is missing: %s.", node->id,
                                 node->reason));
    if (f->view.has_hidden_topics)
        add_note(t, "The disks and the advice lack the topics on which you don't have Describe.");
    if (gaps->lacks_settings > 0)
        add_note(t, arena_printf(f->arena,
                                 "Topics without advice, because their settings can't be read: %d. That "
                                 "needs DescribeConfigs.",
                                 gaps->lacks_settings));
    if (gaps->lacks_sample > 0)
        add_note(t, arena_printf(f->arena,
                                 "Topics whose compression isn't judged, because no sample could be read: "
                                 "%d. That needs Read.",
                                 gaps->lacks_sample));
    rows_end(&t->rows);
}

/* Only JSON shows these lists, of which the notes tell. */
static void print_brokers(struct tool *t, const struct cost_facts *f, const struct cost_gaps *gaps)
{
    struct rows *r = &t->rows;

    rows_begin(r, "brokers", NULL);
    each (broker, f->brokers) {
        row_begin(r, NULL);
        row_int(r, "node", broker->id);
        row_int(r, "observedMs", broker->observed_ms);
        row_end(r);
    }
    rows_end(r);
    rows_begin(r, "missingNodes", NULL);
    each (node, gaps->nodes) {
        row_begin(r, NULL);
        (void)missing_node_describe(t, node);
        row_end(r);
    }
    rows_end(r);
}

/* ---- the tables ---- */

static void print_traffic(struct tool *t, const struct cost_facts *f)
{
    const struct column columns[] = {COLUMN("A MONTH OF", "{traffic}"),
                                     COLUMN("SAME-ZONE", "{sameZoneBytes}"),
                                     COLUMN("OTHER-ZONE", "{otherZoneBytes}"),
                                     COLUMN("UNKNOWN-ZONE", "{unknownZoneBytes}"),
                                     COLUMN("BETWEEN-ZONES", "{betweenZonesBytes}"),
                                     COLUMN("MONEY", "{moneyPerMonth|-}", .hidden = f->prices.traffic < 0),
                                     {0}};

    rows_begin(&t->rows, "traffic", &(struct layout){.columns = columns});
    for (enum cost_flow flow = 0; flow < COST_FLOWS; flow++) {
        const struct bill bill = {.traffic = cost_crossing(f, &f->total, flow)};

        row_begin(&t->rows, NULL);
        row_str(&t->rows, "traffic", cost_flow_names[flow]);
        add_bytes(t, "sameZoneBytes", f->total.rates[cost_index(flow, ZONE_SAME)] * COST_MONTH_S);
        add_bytes(t, "otherZoneBytes", f->total.rates[cost_index(flow, ZONE_OTHER)] * COST_MONTH_S);
        add_bytes(t, "unknownZoneBytes", f->total.rates[cost_index(flow, ZONE_UNKNOWN)] * COST_MONTH_S);
        add_bytes(t, "betweenZonesBytes", bill.traffic);
        add_money(t, f, bill);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

static void add_crossing(struct tool *t, const struct cost_facts *f, const struct cost_row *row)
{
    add_bytes(t, "betweenZonesBytes", cost_crossing_in_all(f, row));
    add_bytes(t, "producersBytes", cost_crossing(f, row, FLOW_PRODUCERS));
    add_bytes(t, "replicationBytes", cost_crossing(f, row, FLOW_REPLICATION));
    add_bytes(t, "consumersBytes", cost_crossing(f, row, FLOW_CONSUMERS));
}

static void print_topic(struct tool *t, const struct cost_facts *f, const struct cost_topic *topic)
{
    row_begin(&t->rows, NULL);
    row_text(&t->rows, "topic", topic->row.name);
    add_crossing(t, f, &topic->row);
    add_bytes(t, "diskBytes", topic->bill.disk);
    add_money(t, f, topic->bill);
    row_int(&t->rows, "unreadMs", topic->unread_ms);
    row_end(&t->rows);
}

static void print_user(struct tool *t, const struct cost_facts *f, const struct cost_user *user)
{
    row_begin(&t->rows, NULL);
    row_text(&t->rows, "user", user->row.name);
    add_crossing(t, f, &user->row);
    add_money(t, f, (struct bill){.traffic = user->traffic});
    row_end(&t->rows);
}

/* Prints the costliest topics, or else the costliest users. */
static void print_spenders(struct tool *t, const struct cost_facts *f, bool of_topics, int64_t limit)
{
    const bool shows_money = f->prices.traffic >= 0 || (of_topics && f->prices.disk >= 0);
    const struct column columns[] = {COLUMN("TOPIC", "{topic}", .hidden = !of_topics),
                                     COLUMN("USER", "{user}", .hidden = of_topics),
                                     COLUMN("BETWEEN-ZONES", "{betweenZonesBytes}"),
                                     COLUMN("PRODUCERS", "{producersBytes}"),
                                     COLUMN("REPLICATION", "{replicationBytes}"),
                                     COLUMN("CONSUMERS", "{consumersBytes}"),
                                     COLUMN("ON-DISK", "{diskBytes}", .hidden = !of_topics),
                                     COLUMN("MONEY", "{moneyPerMonth|-}", .hidden = !shows_money),
                                     {0}};

    rows_printf(&t->rows, "\n");
    rows_begin(&t->rows, of_topics ? "topics" : "users", &(struct layout){.columns = columns});
    for (int i = 0; of_topics && i < f->topics.n && i < limit; i++)
        if (f->topics.v[i].bill.traffic + f->topics.v[i].bill.disk > 0)
            print_topic(t, f, &f->topics.v[i]);
    for (int i = 0; !of_topics && i < f->users.n && i < limit; i++)
        print_user(t, f, &f->users.v[i]);
    rows_end(&t->rows);
}

/* ---- the advice ---- */

/* Returns a text such as "1.5 TB a month between zones and 20 GB on disk, which is 31.60 a month". */
static const char *text_of_bill(const struct cost_facts *f, struct bill bill, bool with_zeros)
{
    struct arena *a = f->arena;
    const char *text = "";

    if (bill.traffic > 0 || with_zeros)
        text = arena_printf(a, "%s a month between zones", text_of_bytes(a, whole_bytes(bill.traffic)));
    if (bill.disk > 0 || with_zeros)
        text = arena_printf(a, "%s%s%s on disk", text, *text ? " and " : "",
                            text_of_bytes(a, whole_bytes(bill.disk)));
    if (bill.bucket < 0)
        text = arena_printf(a, "%s, for %s in the bucket", text, text_of_bytes(a, whole_bytes(-bill.bucket)));
    if (!has_price(f, bill))
        return text;
    const bool lacks_price = (bill.traffic > 0 && f->prices.traffic < 0) ||
                             (bill.disk > 0 && f->prices.disk < 0) ||
                             (bill.bucket < 0 && f->prices.bucket < 0);

    return arena_printf(a, "%s: %.2f a month%s", text, cost_money(f, bill),
                        lacks_price ? ", without what has no price" : "");
}

static void print_advice(struct tool *t, const struct cost_facts *f, int64_t limit)
{
    const struct cost_advice_list list = cost_advise(f, tool_connection_flags(t, f->arena));
    struct rows *r = &t->rows;

    rows_printf(r, "\n%s\n",
                list.n > 0 ? "What would save most, each change by itself:"
                           : "No change was found that would save much.");
    rows_begin(r, "advice", NULL);
    for (int i = 0; i < list.n && i < limit; i++) {
        const struct cost_advice *advice = &list.v[i];
        const char *saves = arena_printf(f->arena, "Saves about %s.", text_of_bill(f, advice->saves, false));

        row_begin(r, NULL);
        row_str(r, "kind", advice->kind);
        row_text(r, "topic", advice->topic);
        row_str(r, "text", advice->text);
        row_str(r, "saves", saves);
        row_str(r, "command", advice->command);
        add_bytes(t, "betweenZonesBytes", advice->saves.traffic);
        add_bytes(t, "diskBytes", advice->saves.disk);
        add_bytes(t, "addedBucketBytes", -advice->saves.bucket);
        add_money(t, f, advice->saves);
        screen_print_item(t, 0, arena_printf(f->arena, "%d.", i + 1), advice->text);
        screen_print_item(t, 1, " ", saves);
        row_print(r, "     {command}\n"); /* unwrapped, so that it can be pasted */
        row_end(r);
    }
    rows_end(r);
}

/* Returns -1 if the flag isn't given. */
static double parse_price(struct tool *t, const char *flag)
{
    if (!flag_given(&t->flags, flag))
        return -1;
    const char *text = flag_text(&t->flags, flag);
    char *end;
    const double price = strtod(text, &end);
    const bool is_number = end > text && !*end;

    if (!t->ended && !(is_number && price >= 0 && price <= PRICE_MAX))
        tool_usage(t, "--%s takes the price of a GB without a currency, such as 0.02", flag);
    return price;
}

void cmd_cost(struct tool *t)
{
    const int64_t limit = flag_number(&t->flags, "limit");
    struct cost_facts f = {0};
    struct cost_gaps gaps = {0};

    f.prices.traffic = parse_price(t, "price-traffic");
    f.prices.disk = parse_price(t, "price-disk");
    f.prices.bucket = parse_price(t, "price-bucket");
    if (!duration_parse_short(flag_text(&t->flags, "unread-after"), &f.unread_after_ms) ||
        f.unread_after_ms <= 0)
        tool_usage(t, "--unread-after takes a duration, such as 36h or 35d");
    else if (limit < 1)
        tool_usage(t, "--limit takes a number from 1 on");
    t->timeout_ms = TIMEOUT_MS;
    if (t->ended || !session_begin(t))
        return;
    f.arena = session_arena(t);
    if (!cost_facts_read(t, &f, &gaps))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "zones", f.n_zones);
    add_bytes(t, "betweenZonesBytes", f.bill.traffic);
    add_bytes(t, "diskBytes", f.bill.disk);
    add_money(t, &f, f.bill);
    screen_print_wrapped(t, arena_printf(f.arena, "In all, %s.", text_of_bill(&f, f.bill, true)));
    rows_printf(&t->rows, "\n");
    print_traffic(t, &f);
    print_spenders(t, &f, true, limit);
    print_spenders(t, &f, false, limit);
    print_advice(t, &f, limit);
    print_notes(t, &f, &gaps);
    print_brokers(t, &f, &gaps);
    row_end(&t->rows);
    t->exit = f.brokers.n > 0 ? EXIT_OK : EXIT_FAILED;
}
