/* `weir accounts`: lists users by the memory of their state, shows what one of them owns, and removes what is
 * idle. Items are handled a page at a time, so their number and their names need little memory here and on
 * the brokers. */
#include "base/containers/map.h"
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/findings.h"
#include "proto/owned_codes.h"
#include "proto/schema/ListAccounts.h"
#include "proto/schema/ListOwned.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/RemoveOwned.h"
#include "tools/cli/commands.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_accounts[] = {
    {"user", 0, FLAG_TEXT, "NAME", NULL, NULL, "show the groups, transactional ids, topics and settings of this user, named without User:"},
    {"common", 0, FLAG_BOOL, NULL, NULL, NULL, "the same for the common account, which has all state without a known owner"},
    {"remove-idle", 0, FLAG_BOOL, NULL, NULL, NULL, "remove that account's idle groups, with their offsets, and its idle transactional ids"},
    {"idle-since", 0, FLAG_TEXT, "TIME", "1h", NULL, "idle means: no members, no open transaction, and no commit since then; such as 0s, 2d or a date"},
    FLAG_YES,
    FLAG_DRY_RUN,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { RETRY_MS = 200, NAME_SHOWN_MAX = 300 };

/* ---- all users ---- */

struct user_row {
    struct slice user;
    int64_t bytes[STORED_KINDS], total;
};

struct user_rows {
    VECTOR(struct user_row *);
    struct map by_user;
};

/* Adds a broker's entry to its user's row. Every broker reports all of the metadata, which therefore counts
 * only once. Of the other kinds of state, each broker reports its own part, and the parts are summed. */
static void add_entry(struct tool *t, struct user_rows *rows, const struct ListAccountsResponse_Entry *e)
{
    struct user_row *row = map_get(&rows->by_user, e->user);

    if (e->kind < 0 || e->kind >= STORED_KINDS || e->bytes < 0)
        return;
    if (!row) {
        row = *vector_add(&t->arena, rows) = arena_alloc(&t->arena, sizeof(*row));
        row->user = e->user;
        (void)map_put(&rows->by_user, row->user, row);
    }
    if (e->kind == ACCOUNT_METADATA && row->bytes[e->kind] > 0)
        return;
    row->bytes[e->kind] = count_add(row->bytes[e->kind], e->bytes);
    row->total = count_add(row->total, e->bytes);
}

static void add_broker(struct tool *t, struct user_rows *rows, int32_t broker)
{
    const struct client_call *call =
        session_try(t, client_node(broker), API_ListAccounts, session_request(t, API_ListAccounts));
    const struct ListAccountsResponse *out = call->out;
    const char *why = NULL;

    if (call->err)
        why = tool_call_error_text(t, call);
    else if (out->error_code)
        why = tool_error_text(t, out->error_code, SLICE_NULL);
    if (why) {
        tool_warn(t, "the accounts of broker %d are missing: %s", broker, why);
        t->exit = EXIT_FAILED;
        return;
    }
    each (entry, out->entries)
        add_entry(t, rows, entry);
}

static int largest_first(const void *a, const void *b)
{
    const struct user_row *x = *(struct user_row *const *)a, *y = *(struct user_row *const *)b;

    return x->total != y->total ? (x->total < y->total) - (x->total > y->total) : slice_cmp(x->user, y->user);
}

static void row_bytes(struct tool *t, const char *key, int64_t bytes)
{
    row_int(&t->rows, key, bytes);
    row_label(&t->rows, key, "%s", text_of_bytes(session_arena(t), bytes));
}

static void list_users(struct tool *t)
{
    static const struct column columns[] = {COLUMN("USER", "{user|(common)}"),
                                            COLUMN("TOTAL", "{bytes}"),
                                            COLUMN("GROUPS", "{groupBytes}"),
                                            COLUMN("TRANSACTIONS", "{transactionBytes}"),
                                            COLUMN("SHARE-SESSIONS", "{shareSessionBytes}"),
                                            COLUMN("METADATA", "{metadataBytes}"),
                                            COLUMN("SCHEMAS", "{schemaBytes}"),
                                            {0}};
    static const struct layout layout = {.columns = columns};
    const struct MetadataResponse *m = session_list_brokers(t);
    struct user_rows rows = {0};

    if (!m)
        return;
    map_init(&rows.by_user, t->heap, (uint64_t)session_now(t));
    each (broker, m->brokers)
        add_broker(t, &rows, broker->node_id);
    map_drop(&rows.by_user);
    if (rows.n > 0)
        qsort(rows.v, (size_t)rows.n, sizeof(*rows.v), largest_first);
    rows_begin(&t->rows, NULL, &layout);
    each_value (row, rows) {
        row_begin(&t->rows, NULL);
        row_text(&t->rows, "user", row->user);
        row_bytes(t, "bytes", row->total);
        row_bytes(t, "groupBytes", row->bytes[ACCOUNT_GROUPS]);
        row_bytes(t, "transactionBytes", row->bytes[ACCOUNT_TRANSACTIONS]);
        row_bytes(t, "shareSessionBytes", row->bytes[ACCOUNT_SHARE_FETCHES]);
        row_bytes(t, "metadataBytes", row->bytes[ACCOUNT_METADATA]);
        row_bytes(t, "schemaBytes", row->bytes[ACCOUNT_SCHEMAS]);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

/* ---- the pages of one user ---- */

/* The state of going through what one account owns, kind by kind and page by page. */
struct walk {
    struct tool *t;
    struct slice user; /* null for the common account */
    int64_t idle_since_ms;
    enum owned_kind kind;      /* of the items on the current page */
    struct client_route route; /* to the broker that has the current page */
    int64_t listed;
    int64_t hidden; /* items that the caller has no right to describe */
    int64_t idle[OWNED_KINDS], removed[OWNED_KINDS], failed;
    int16_t last_error; /* of the removals that have failed */
};

static bool is_temporary(int16_t code)
{
    enum err err = err_of_wire(code);

    return err == E_NOT_COORDINATOR || err == E_COORDINATOR_LOAD_IN_PROGRESS ||
           err == E_COORDINATOR_NOT_AVAILABLE;
}

/* Reads the page that begins at `cursor`. If another broker has that page, the response names that broker,
 * and the request is repeated there. Returns NULL after printing an error. */
static const struct ListOwnedResponse *read_page(struct walk *w, struct slice cursor)
{
    const struct ListOwnedRequest in = {.user = w->user, .kind = (int8_t)w->kind, .cursor = cursor};
    struct tool *t = w->t;
    const int64_t deadline = session_now(t) + t->options.timeout_ns;

    for (int tries = 0;; tries++) {
        const struct client_call *call = session_try(t, w->route, API_ListOwned, &in);
        const struct ListOwnedResponse *out = tool_response_or_fail(t, call);

        if (!out)
            return NULL;
        if (!out->error_code) {
            /* A cursor that doesn't advance would make the walk endless. */
            const bool advances = out->next_cursor.len == 0 || slice_cmp(out->next_cursor, cursor) > 0;

            return tool_response_check(t, call, advances) ? out : NULL;
        }
        if (!is_temporary(out->error_code) || session_now(t) > deadline) {
            tool_fail(t, "can't list what the account owns: %s",
                      tool_error_text(t, out->error_code, SLICE_NULL));
            return NULL;
        }
        if (out->node_id >= 0)
            w->route = client_node(out->node_id);
        if (tries > 0)
            session_pause(t, RETRY_MS);
    }
}

/* Calls `visit` for each page of each kind of item, up to the kind `last`. A page is freed after its
 * visit. */
static void walk_pages(struct walk *w, enum owned_kind last,
                       void (*visit)(struct walk *w, const struct ListOwnedResponse *page))
{
    struct bytes cursor;

    bytes_init(&cursor, w->t->heap);
    w->kind = OWNED_GROUPS;
    w->listed = w->hidden = 0;
    while (w->kind <= last && !w->t->ended) {
        const struct ListOwnedResponse *page = read_page(w, cursor.len ? bytes_slice(&cursor) : SLICE(""));

        if (!page)
            break;
        visit(w, page);
        w->listed += page->items.n;
        w->hidden += page->hidden;
        cursor.len = 0;
        if (page->next_cursor.len > 0)
            bytes_add(&cursor, page->next_cursor.p, page->next_cursor.len);
        else
            w->kind++;
        tool_flush(w->t);
        session_reset_arena(w->t);
    }
    bytes_drop(&cursor);
}

/* Adds the field "name". A tenant chooses the names, so text output cuts a name at its first line break or at
 * NAME_SHOWN_MAX bytes; otherwise a name could flood the screen, or look like further lines. JSON has the
 * whole name. */
static void row_name(struct tool *t, struct slice name)
{
    struct slice rest = slice_head(name, NAME_SHOWN_MAX);
    struct slice shown = rest;

    (void)slice_cut(&rest, '\n', &shown);
    row_text(&t->rows, "name", name);
    if (shown.len < name.len)
        row_label(&t->rows, "name", "%.*s... (%zu bytes)", STR(shown), name.len);
}

static void print_page(struct walk *w, const struct ListOwnedResponse *page)
{
    static const char *const kinds[OWNED_KINDS] = {"group", "transactional-id", "topic", "setting"};
    const bool may_be_idle = w->kind <= OWNED_TRANSACTIONAL_IDS;
    struct rows *r = &w->t->rows;

    each (item, page->items) {
        const int64_t used = item->last_used_ms;
        const char *state = owned_is_idle(used, w->idle_since_ms) ? "idle" : "active";

        row_begin(r, NULL);
        row_str(r, "kind", kinds[w->kind]);
        row_name(w->t, item->name);
        row_text(r, "detail", item->detail);
        row_bytes(w->t, "bytes", item->bytes);
        row_str(r, "state", may_be_idle ? state : NULL);
        row_optional(r, "lastUsedMs", used != OWNED_IN_USE && used != OWNED_USE_UNKNOWN, used);
        row_print(r, "{kind:16}  {state:6}  {bytes:9}  {name}  ({detail})\n");
        row_end(r);
    }
}

/* ---- removing ---- */

static void count_page(struct walk *w, const struct ListOwnedResponse *page)
{
    each (item, page->items)
        w->idle[w->kind] += owned_is_idle(item->last_used_ms, w->idle_since_ms);
}

/* Sends the request and counts its results. A group that is only partly removed has timed out. With
 * `may_repeat`, such groups stay in in->names, for the caller to send again. */
static void send_removal(struct walk *w, struct RemoveOwnedRequest *in, bool may_repeat)
{
    const struct client_call *call = session_try(w->t, w->route, API_RemoveOwned, in);
    const struct RemoveOwnedResponse *out = tool_response_or_fail(w->t, call);

    if (!out)
        return;
    if (out->error_code)
        tool_fail(w->t, "can't remove what the account owns: %s",
                  tool_error_text(w->t, out->error_code, SLICE_NULL));
    if (w->t->ended || !tool_response_check(w->t, call, out->results.n == in->names.n))
        return;
    in->names.n = 0;
    for (int i = 0; i < out->results.n; i++) {
        enum err err = err_of_wire(out->results.v[i]);

        if (!err) {
            w->removed[w->kind]++;
        } else if (err == E_REQUEST_TIMED_OUT && may_repeat) {
            in->names.v[in->names.n++] = in->names.v[i];
        } else if (err != E_RESOURCE_NOT_FOUND) {
            w->failed++;
            w->last_error = out->results.v[i];
        }
    }
}

/* Removes the page's idle items, at most OWNED_REMOVALS_MAX in one request. */
static void remove_page(struct walk *w, const struct ListOwnedResponse *page)
{
    struct slice names[OWNED_REMOVALS_MAX];
    struct RemoveOwnedRequest in = {
        .user = w->user, .kind = (int8_t)w->kind, .idle_since_ms = w->idle_since_ms, .names.v = names};
    struct tool *t = w->t;

    for (int i = 0; i < page->items.n && !t->ended;) {
        const int64_t deadline = session_now(t) + t->options.timeout_ns;

        for (; i < page->items.n && in.names.n < OWNED_REMOVALS_MAX; i++)
            if (owned_is_idle(page->items.v[i].last_used_ms, w->idle_since_ms))
                names[in.names.n++] = page->items.v[i].name;
        while (in.names.n > 0 && !t->ended)
            send_removal(w, &in, session_now(t) < deadline);
    }
}

static const char *counts_text(struct tool *t, const int64_t n[OWNED_KINDS])
{
    const long long groups = n[OWNED_GROUPS], ids = n[OWNED_TRANSACTIONAL_IDS];

    return arena_printf(&t->arena, "%lld idle group%s and %lld idle transactional id%s", groups,
                        groups == 1 ? "" : "s", ids, ids == 1 ? "" : "s");
}

/* Walks the account's groups and transactional ids twice: first to count the idle ones, so that the user
 * knows what to confirm, and then to remove them. */
static void remove_idle(struct walk *w)
{
    struct tool *t = w->t;
    const char *owner =
        w->user.p ? arena_printf(&t->arena, "user %s", flag_text(&t->flags, "user")) : "the common account";

    const enum owned_kind last_kind = OWNED_TRANSACTIONAL_IDS; /* a walk begins with the groups */

    walk_pages(w, last_kind, count_page);
    if (t->ended)
        return;
    const int64_t idle = w->idle[OWNED_GROUPS] + w->idle[OWNED_TRANSACTIONAL_IDS];
    const int64_t active = w->listed - idle;
    if (idle > 0) {
        if (!screen_confirm(t, CONFIRM_REQUIRED,
                            "This removes %s of %s. The groups lose their offsets, and producers with these "
                            "ids must be restarted.",
                            counts_text(t, w->idle), owner))
            return;
        walk_pages(w, last_kind, remove_page);
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "removedGroups", w->removed[OWNED_GROUPS]);
    row_int(&t->rows, "removedTransactionalIds", w->removed[OWNED_TRANSACTIONAL_IDS]);
    row_end(&t->rows);
    rows_printf(&t->rows, "Removed %s of %s.\n", counts_text(t, w->removed), owner);
    if (active > 0)
        rows_printf(&t->rows,
                    "Still in use: %lld. Members and transactions last until their timeouts; see also "
                    "--idle-since.\n",
                    (long long)active);
    if (w->failed > 0)
        tool_fail(t, "%lld more couldn't be removed: %s. It is safe to run the command again",
                  (long long)w->failed, tool_error_text(t, w->last_error, SLICE_NULL));
}

void cmd_accounts(struct tool *t)
{
    const struct flags *f = &t->flags;
    const char *user = flag_text(f, "user");
    const int accounts = (user != NULL) + flag_given(f, "common");
    struct walk w = {.t = t, .user = user ? SLICE(user) : SLICE_NULL, .route = client_any()};

    if (accounts > 1 || (accounts == 0 && flag_given(f, "remove-idle")) || (user && !*user))
        tool_usage(t, "name one account, by --user NAME or --common");
    else if (!moment_parse(flag_text(f, "idle-since"), io_wall_ms(t->io), &w.idle_since_ms))
        tool_usage(t, "--idle-since takes a time such as " MOMENT_EXAMPLES);
    if (t->ended || !session_begin(t))
        return;
    if (accounts == 0)
        list_users(t);
    else if (flag_given(f, "remove-idle"))
        remove_idle(&w);
    else
        walk_pages(&w, OWNED_SETTINGS, print_page);
    if (w.hidden > 0)
        tool_warn(t, "left out %lld more, which you may not describe", (long long)w.hidden);
    else if (user && w.listed == 0 && !t->ended)
        tool_warn(t, "found nothing of user %s; `weir accounts` lists the names", user);
}
