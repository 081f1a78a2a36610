/* `weir top`: shows the busiest clients, users, topics and partitions of the cluster. At a terminal it
 * refreshes itself. */
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/load_reader.h"

/* clang-format off */
const struct flag flags_top[] = {
    ACTION("clients", "show only the clients"),
    ACTION("users", "show only the users"),
    ACTION("topics", "show only the topics"),
    ACTION("partitions", "show only the partitions"),
    {"sort", 0, FLAG_TEXT, "COLUMN", "load", NULL, "load (bytes, and 1 KB for each request), in, out, requests, errors or throttled"},
    {"limit", 'n', FLAG_NUMBER, "N", NULL, NULL, "show at most N rows in each table; by default what fits the terminal, or else 20"},
    {"once", 0, FLAG_BOOL, NULL, NULL, NULL, "print once, as without a terminal"},
    {"watch", 0, FLAG_BOOL, NULL, NULL, NULL, "print every two seconds, as at a terminal"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { WATCH_MS = 2000, TIMEOUT_MS = 5000, ROWS_DEFAULT = 20, ROWS_MIN = 3 };

static const char *const VIEWS[LOAD_VIEWS] = {[LOAD_CLIENTS] = "clients",
                                              [LOAD_USERS] = "users",
                                              [LOAD_TOPICS] = "topics",
                                              [LOAD_PARTITIONS] = "partitions"};
static const char *const ORDERS[LOAD_ORDERS] = {
    [LOAD_BY_BYTES] = "load",        [LOAD_BY_BYTES_IN] = "in",   [LOAD_BY_BYTES_OUT] = "out",
    [LOAD_BY_REQUESTS] = "requests", [LOAD_BY_ERRORS] = "errors", [LOAD_BY_THROTTLE] = "throttled"};

struct top {
    int view; /* the one table to show, or -1 for all */
    enum load_order order;
    bool repeats;
    int lines; /* the height of the terminal that is redrawn; 0 if none is */
};

static void add_rate(struct rows *r, const char *key, double rate)
{
    row_number(r, key, rate, 1);
    row_label(r, key, rate > 0 && rate < 10 ? "%.1f" : "%.0f", rate);
}

static void add_byte_rate(struct tool *t, struct rows *r, const char *key, double rate)
{
    row_int(r, key, (int64_t)rate);
    row_label(r, key, "%s", text_of_bytes(session_arena(t), (int64_t)rate));
}

static void print_row(struct tool *t, struct rows *r, const load_row *row)
{
    const bool is_client = row->view == LOAD_CLIENTS || row->view == LOAD_USERS;

    row_begin(r, NULL);
    if (row->view == LOAD_CLIENTS) {
        row_text(r, "clientId", row->client_id);
        row_text(r, "address", row->address);
        row_text(r, "software", row->software);
    }
    row_text(r, is_client ? "user" : "topic", is_client ? row->user : row->topic);
    if (row->view == LOAD_PARTITIONS)
        row_optional(r, "partition", row->partition >= 0, row->partition);
    add_byte_rate(t, r, "bytesInPerSecond", row->bytes_in);
    add_byte_rate(t, r, "bytesOutPerSecond", row->bytes_out);
    add_rate(r, "requestsPerSecond", row->requests);
    add_rate(r, "errorsPerSecond", row->errors);
    row_str(r, "lastError", row->last_error ? err_wire_name(row->last_error) : NULL);
    if (is_client) {
        const char *by = NULL;

        if (row->throttled != 0)
            by = row->is_over_quota ? "quota" : "disk";
        row_int(r, "throttledPercent", (int64_t)(100 * row->throttled + 0.5));
        row_str(r, "throttledBy", by);
        if (by)
            row_label(r, "throttled", "%.0f %% (%s)", 100 * row->throttled, by);
        else
            row_label(r, "throttled", "-");
    }
    row_end(r);
}

/* Prints one table. "(others)" stands for the names that a broker had no room for. */
static void print_view(struct tool *t, struct rows *r, enum load_view view, struct load_rows rows)
{
    const bool is_client = view == LOAD_CLIENTS || view == LOAD_USERS;
    const struct column columns[] = {
        COLUMN("CLIENT", "{clientId|(others)}", .hidden = view != LOAD_CLIENTS),
        COLUMN("USER", "{user|(others)}", .hidden = !is_client),
        COLUMN("TOPIC", "{topic|(others)}", .hidden = is_client),
        COLUMN("PARTITION", "{partition|(others)}", .hidden = view != LOAD_PARTITIONS),
        COLUMN("IN/S", "{bytesInPerSecond}"),
        COLUMN("OUT/S", "{bytesOutPerSecond}"),
        COLUMN("REQUESTS/S", "{requestsPerSecond}"),
        COLUMN("ERRORS/S", "{errorsPerSecond}"),
        COLUMN("THROTTLED", "{throttled}", .hidden = !is_client),
        COLUMN("ADDRESS", "{address|-}", .hidden = view != LOAD_CLIENTS),
        COLUMN("SOFTWARE", "{software|-}", .hidden = view != LOAD_CLIENTS),
        COLUMN("LAST-ERROR", "{lastError|-}"),
        {0}};

    rows_printf(r, "\n");
    rows_begin(r, VIEWS[view], &(struct layout){.columns = columns});
    each (row, rows)
        print_row(t, r, row);
    rows_end(r);
}

/* Adds each broker's totals, which only JSON shows. */
static void print_brokers(struct tool *t, struct rows *r, const struct cluster_load *load)
{
    rows_begin(r, "brokerTotals", NULL);
    for (const struct broker_load *b = load->brokers; b < load->brokers + load->n_brokers; b++) {
        row_begin(r, NULL);
        row_int(r, "node", b->id);
        add_byte_rate(t, r, "bytesInPerSecond", b->bytes_in);
        add_byte_rate(t, r, "bytesOutPerSecond", b->bytes_out);
        add_rate(r, "requestsPerSecond", b->requests);
        add_rate(r, "errorsPerSecond", b->errors);
        row_end(r);
    }
    rows_end(r);
}

/* Returns how many rows each table gets: --limit, or else an equal share of the terminal. */
static int row_limit(const struct tool *t, const struct top *top)
{
    enum {
        LINES_OUTSIDE_TABLES = 3,
        LINES_ABOVE_ROWS = 2, /* a table begins with an empty line and its headings */
    };
    const int tables = top->view < 0 ? LOAD_VIEWS : 1;

    if (flag_given(&t->flags, "limit"))
        return (int)flag_number(&t->flags, "limit");
    if (top->lines == 0)
        return ROWS_DEFAULT;
    return max((top->lines - LINES_OUTSIDE_TABLES) / tables - LINES_ABOVE_ROWS, ROWS_MIN);
}

/* Explains ANONYMOUS if it appears beside users who have logged in, where it would look like a hole in the
 * cluster's security. */
static void explain_anonymous(struct rows *r, const struct top *top, struct load_rows users)
{
    if (users.n < 2 || top->view == LOAD_TOPICS || top->view == LOAD_PARTITIONS)
        return;
    each (user, users)
        if (slice_is(user->user, ANONYMOUS_USER))
            rows_printf(r, ANONYMOUS_USER " includes the requests with which clients and nodes log in.\n");
}

static void show(struct tool *t, const struct top *top)
{
    struct rows *r = &t->rows;
    struct cluster_load load;

    if (!load_read(t, top->order, row_limit(t, top), false, &load))
        return;
    row_begin(r, NULL);
    row_int(r, "brokers", load.n_brokers);
    rows_printf(r, "The load of %d broker%s in the last 5 to 10 s, sorted by %s\n", load.n_brokers,
                load.n_brokers == 1 ? "" : "s", ORDERS[top->order]);
    explain_anonymous(r, top, load.views[LOAD_USERS]);
    rows_begin(r, "missingNodes", NULL);
    each (node, load.missing) {
        row_begin(r, NULL);
        screen_print_labeled(t, "", 0, missing_node_describe(t, node));
        row_end(r);
    }
    rows_end(r);
    print_brokers(t, r, &load);
    for (int view = 0; view < LOAD_VIEWS; view++)
        if (top->view < 0 || top->view == view)
            print_view(t, r, (enum load_view)view, load.views[view]);
    row_end(r);
    t->exit = load.n_brokers > 0 ? EXIT_OK : EXIT_FAILED;
    if (top->lines > 0)
        screen_redraw(t, top->lines);
}

/* Returns the index of the word in `words`, or -1. */
static int find_word(const char *word, const char *const *words, int n)
{
    for (int i = 0; i < n; i++)
        if (strcmp(word, words[i]) == 0)
            return i;
    return -1;
}

void cmd_top(struct tool *t)
{
    const struct flags *f = &t->flags;
    const int order = find_word(flag_text(f, "sort"), ORDERS, LOAD_ORDERS);
    struct top top = {.view = find_word(tool_first_argument(t), VIEWS, LOAD_VIEWS),
                      .order = (enum load_order)order,
                      .repeats = !flag_given(f, "once") && (flag_given(f, "watch") || screen_is_terminal(t))};
    const bool redraws = top.repeats && screen_is_terminal(t);

    if (top.view < 0 && *tool_first_argument(t))
        tool_usage(t, "there is no table %s; there are clients, users, topics and partitions",
                   tool_first_argument(t));
    else if (order < 0)
        tool_usage(t, "--sort takes load, in, out, requests, errors or throttled");
    else if (flag_given(f, "limit") &&
             (flag_number(f, "limit") < 1 || flag_number(f, "limit") > LOAD_ROWS_MAX))
        tool_usage(t, "--limit takes a number from 1 to %d", LOAD_ROWS_MAX);
    t->timeout_ms = TIMEOUT_MS;
    if (t->ended || !session_begin(t))
        return;
    if (redraws) /* screen_redraw() cuts long lines, so the tables needn't wrap */
        t->rows.format = ROWS_PLAIN;
    for (bool has_worked = false;; has_worked = true) {
        top.lines = redraws ? t->world->terminal_lines(t->world->arg) : 0;
        show(t, &top);
        if (!top.repeats || (t->ended && !has_worked))
            return;
        tool_flush(t);
        session_pause(t, WATCH_MS);
        session_reset_arena(t);
        t->ended = false; /* the cluster may recover */
    }
}
