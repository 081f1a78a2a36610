/* The aggregates that keep values: lists, sets, histograms, and the best few by value or by sequence.
 *
 * A state is empty, or has this form, with little-endian numbers:
 *
 *     state:  version 1 (1 byte), the number of entries (4 bytes), the entries
 *     entry:  a tag (8 bytes), the length of the value (4 bytes), the value as sql_value_pack() gives it
 *
 * Each section below says what its tags mean. */
#include "base/crypto/siphash.h"
#include "base/libc.h"
#include "base/text/text.h"
#include "sql/functions/builtin.h"

enum {
    VERSION = 1,
    HISTOGRAM_ENTRIES_MAX = 1000,
    ONE_TIME_STATE_BYTES_MAX = 128 << 20, /* A one-time query's state needn't fit into a Kafka record. */
};

struct __attribute__((packed, may_alias)) state_head {
    uint8_t version;
    uint32_t count;
};

struct __attribute__((packed, may_alias)) entry_head {
    uint64_t tag;
    uint32_t len;
};

/* A decoded entry, which also serves as the cursor of next_entry(). */
struct entry {
    int64_t tag;
    struct slice value;
    size_t start, end; /* the entry's offsets in its state */
};
#define BEFORE_FIRST_ENTRY ((struct entry){.end = sizeof(struct state_head)})

static bool fail_damaged(struct sql_computation *c)
{
    sql_give_error(c, "its stored state is damaged");
    return false;
}

static uint32_t count_entries(struct sql_computation *c, struct slice state)
{
    const struct state_head *head = (const void *)state.p;

    if (state.len >= sizeof(*head) && head->version == VERSION)
        return le32toh(head->count);
    if (state.len > 0)
        fail_damaged(c);
    return 0;
}

/* Reads the entry that begins at entry->end into *entry. Returns false after the last entry, and then sets
 * entry->start to the end of the state, where a new entry would go. Also returns false once the call has
 * failed. */
static bool next_entry(struct sql_computation *c, struct slice state, struct entry *entry)
{
    const size_t start = entry->end;
    const size_t value = start + sizeof(struct entry_head);

    entry->start = start;
    if (c->failed || count_entries(c, state) == 0 || start == state.len)
        return false;
    if (value > state.len)
        return fail_damaged(c);
    const struct entry_head *head = (const void *)(state.p + start);

    if (le32toh(head->len) > state.len - value)
        return fail_damaged(c);
    entry->tag = (int64_t)le64toh(head->tag);
    entry->value = slice_of(state.p + value, le32toh(head->len));
    entry->end = value + entry->value.len;
    return true;
}

static void set_tag(struct bytes *state, struct entry entry, uint64_t tag)
{
    ((struct entry_head *)(state->p + entry.start))->tag = htole64(tag);
}

static void remove_entry(struct bytes *state, struct entry entry)
{
    struct state_head *head = (void *)state->p;

    memmove(state->p + entry.start, state->p + entry.end, state->len - entry.end);
    state->len -= entry.end - entry.start;
    head->count = htole32(le32toh(head->count) - 1);
}

/* Inserts `entry` at the offset `at`, or fails if the state would get too large. `evicted` is NULL, or an
 * entry at or after that offset, which is removed to make room. */
static void insert_entry(struct sql_computation *c, struct bytes *state, size_t at, struct entry entry,
                         const struct entry *evicted)
{
    const size_t max = c->call->context->runs_once ? ONE_TIME_STATE_BYTES_MAX : SQL_STATE_BYTES_MAX;
    const size_t size = sizeof(struct entry_head) + entry.value.len;
    const size_t len = state->len ?: sizeof(struct state_head); /* An empty state gets its head now. */
    const uint32_t count = count_entries(c, bytes_slice(state)) + !evicted;

    if (len + size - (evicted ? evicted->end - evicted->start : 0) > max)
        sql_give_error(c, "the values of one group take more than %zu bytes", max);
    if (c->failed)
        return;
    if (evicted)
        remove_entry(state, *evicted);
    bytes_more(state, state->len ? size : len + size);
    memmove(state->p + at + size, state->p + at, state->len - size - at);
    *(struct state_head *)state->p = (struct state_head){VERSION, htole32(count)};
    *(struct entry_head *)(state->p + at) =
        (struct entry_head){htole64((uint64_t)entry.tag), htole32((uint32_t)entry.value.len)};
    slice_copy_to(state->p + at + sizeof(struct entry_head), entry.value);
}

static void append_entry(struct sql_computation *c, struct bytes *state, struct entry entry)
{
    insert_entry(c, state, state->len ?: sizeof(struct state_head), entry, NULL);
}

/* Makes an entry of the row's first argument. The entry's value lies in c->text. */
static struct entry entry_of_row(struct sql_computation *c, int64_t tag)
{
    sql_value_pack(c->text, &c->v[0]);
    return (struct entry){.tag = tag, .value = bytes_slice(c->text)};
}

/* Adds each entry of `later` to `state` with `put`. The work is done on a copy, so that a failure leaves
 * `state` unchanged. */
static void merge_entries(struct sql_computation *c, struct bytes *state, struct slice later,
                          void (*put)(struct sql_computation *c, struct bytes *state, struct entry entry))
{
    bytes_add(c->text, state->p, state->len);
    for (struct entry entry = BEFORE_FIRST_ENTRY; next_entry(c, later, &entry);)
        put(c, c->text, entry);
    if (c->failed)
        return;
    state->len = 0;
    bytes_add(state, c->text->p, c->text->len);
}

/* Decodes an entry that has the values of the call's first `n` arguments. Several values make a STRUCT. */
static struct sql_value unpack_entry(struct sql_computation *c, struct entry entry, int n)
{
    struct sql_value *values = arena_array(c->arena, struct sql_value, n);
    struct slice rest = arena_copy(c->arena, entry.value);

    for (int i = 0; i < n; i++)
        if (!sql_value_unpack(c->arena, &rest, c->call->arguments[i].type, &values[i]))
            fail_damaged(c);
    return n == 1 ? values[0] : SQL_ITEMS_VALUE(SQL_STRUCT, values, n);
}

static struct sql_value unpack_entries(struct sql_computation *c, struct slice state, int n)
{
    for (struct entry entry = BEFORE_FIRST_ENTRY; next_entry(c, state, &entry);)
        sql_add_item(c, unpack_entry(c, entry, n));
    return sql_give_items(c);
}

/* ---- lists: the tags are 0 ---- */

static void collect_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    append_entry(c, state, entry_of_row(c, 0));
}

/* Removes the last entry that equals the row's value. */
static void collect_retract(struct sql_computation *c, struct bytes *state)
{
    struct entry row = entry_of_row(c, 0), last = {0};

    for (struct entry entry = BEFORE_FIRST_ENTRY; next_entry(c, bytes_slice(state), &entry);)
        if (slice_eq(entry.value, row.value))
            last = entry;
    if (last.end && !c->failed)
        remove_entry(state, last);
}

static void collect_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    merge_entries(c, state, later, append_entry);
}

static struct sql_value collect_result(struct sql_computation *c, struct slice state)
{
    return unpack_entries(c, state, 1);
}

const struct sql_aggregator sql_aggregator_list = {collect_add, collect_retract, collect_merge,
                                                   collect_result};

/* ---- sets ----
 * The entries form a digital search tree: each half of a tag is the offset of a child or 0, and the bits of a
 * value's hash choose the way down. So the tree needs no balancing, and the entries stay in the order of
 * their arrival. */

/* Appends the entry, and links it into the tree, unless the set already has its value. */
static void set_put(struct sql_computation *c, struct bytes *state, struct entry entry)
{
    uint64_t way = siphash_64((const uint64_t[2]){0}, entry.value);
    struct entry parent = BEFORE_FIRST_ENTRY;
    const uint64_t offset = state->len;

    entry.tag = 0;
    for (; next_entry(c, bytes_slice(state), &parent); way >>= 1) {
        const int shift = way & 1 ? 32 : 0;
        const uint32_t child = (uint32_t)(parent.tag >> shift);

        if (slice_eq(parent.value, entry.value))
            return;
        if (child == 0) {
            append_entry(c, state, entry);
            if (!c->failed)
                set_tag(state, parent, (uint64_t)parent.tag | offset << shift);
            return;
        }
        if (child < parent.end || child >= state->len) /* A child follows its parent, so the walk ends. */
            fail_damaged(c);
        parent.end = child; /* next_entry() goes on from there. */
    }
    append_entry(c, state, entry); /* The set was empty, so this is the root. */
}

static void set_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    set_put(c, state, entry_of_row(c, 0));
}

static void set_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    merge_entries(c, state, later, set_put);
}

struct sql_value sql_set_size(struct sql_computation *c, struct slice state)
{
    return sql_give_exact(c, count_entries(c, state));
}

const struct sql_aggregator sql_aggregator_set = {set_add, NULL, set_merge, collect_result};

/* ---- counts: a tag says how often its value occurs ---- */

/* Adds change.tag, which may be negative, to the count of change.value. A count of 0 removes the entry. */
static void counts_put(struct sql_computation *c, struct bytes *state, struct entry change)
{
    const bool is_limited = c->bound->builtin->aggregator == &sql_aggregator_histogram;

    for (struct entry entry = BEFORE_FIRST_ENTRY; next_entry(c, bytes_slice(state), &entry);) {
        const uint64_t count = (uint64_t)entry.tag + (uint64_t)change.tag;

        if (!slice_eq(entry.value, change.value))
            continue;
        if (count == 0)
            remove_entry(state, entry);
        else
            set_tag(state, entry, count);
        return;
    }
    if (change.tag > 0 && (!is_limited || count_entries(c, bytes_slice(state)) < HISTOGRAM_ENTRIES_MAX))
        append_entry(c, state, change);
    else if (change.tag > 0)
        sql_give_error(c, "there are more than %d different values; use GROUP BY and COUNT",
                       HISTOGRAM_ENTRIES_MAX);
}

static void counts_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    counts_put(c, state, entry_of_row(c, 1));
}

static void counts_retract(struct sql_computation *c, struct bytes *state)
{
    counts_put(c, state, entry_of_row(c, -1));
}

static void counts_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    merge_entries(c, state, later, counts_put);
}

static struct sql_value histogram_result(struct sql_computation *c, struct slice state)
{
    for (struct entry entry = BEFORE_FIRST_ENTRY; next_entry(c, state, &entry);) {
        sql_add_item(c, unpack_entry(c, entry, 1));
        sql_add_item(c, SQL_INTEGER_VALUE(SQL_BIGINT, entry.tag));
    }
    return sql_give_items(c);
}

/* Returns the value if the state has exactly one entry, and otherwise NULL. */
static struct sql_value only_value(struct sql_computation *c, struct slice state)
{
    struct entry entry = BEFORE_FIRST_ENTRY;

    return count_entries(c, state) == 1 && next_entry(c, state, &entry) ? unpack_entry(c, entry, 1)
                                                                        : SQL_NULL_VALUE;
}

const struct sql_aggregator sql_aggregator_histogram = {counts_add, counts_retract, counts_merge,
                                                        histogram_result};
const struct sql_aggregator sql_aggregator_attr = {counts_add, counts_retract, counts_merge, only_value};

/* ---- rankings ----
 * The best entry comes first. For EARLIEST_BY_OFFSET and LATEST_BY_OFFSET, a tag is the row's sequence.
 * Otherwise a tag is the length of the packed value that is compared; TOPK's other columns follow that
 * value. */

/* Returns a positive number if the new entry ranks before the old one, and 0 if both are equal. */
static int compare_rank(const struct sql_computation *c, struct entry new, struct entry old)
{
    if (c->bound->builtin->aggregator == &sql_aggregator_by_offset)
        return new.tag >= old.tag ? c->variant : -c->variant;
    return c->variant *
           slice_cmp(slice_head(new.value, (size_t) new.tag), slice_head(old.value, (size_t)old.tag));
}

/* Inserts the entry before the first worse one. In a full ranking, the last entry drops out. */
static void ranking_put(struct sql_computation *c, struct bytes *state, struct entry new)
{
    const bool is_full = count_entries(c, bytes_slice(state)) >= (uint32_t)(c->bound->limit ?: 1);
    struct entry worse = BEFORE_FIRST_ENTRY;
    int order = 0;

    while (order <= 0 && next_entry(c, bytes_slice(state), &worse)) {
        order = compare_rank(c, new, worse);
        if (order == 0 && c->bound->builtin->aggregator == &sql_aggregator_top_distinct)
            return;
    }
    if (is_full && order <= 0)
        return;
    struct entry last = worse;

    for (struct entry entry = worse; is_full && next_entry(c, bytes_slice(state), &entry);)
        last = entry;
    insert_entry(c, state, worse.start, new, is_full ? &last : NULL);
}

static void ranking_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    merge_entries(c, state, later, ranking_put);
}

static bool read_limit(struct sql_call *call, const struct sql_argument *argument, struct sql_error *e)
{
    struct sql_bound *bound = call->bound;

    if (argument->constant->integer < 1 || argument->constant->integer > SQL_ITEMS_MAX)
        return sql_fail_at(e, argument->place, "%s keeps 1 to %d values", call->function->name,
                           SQL_ITEMS_MAX);
    bound->limit = (int)argument->constant->integer;
    return true;
}

/* Prepares TOPK(value, other columns…, k). With other columns, each result is a STRUCT with ksqlDB's
 * names. */
bool sql_prepare_top(struct sql_call *call, struct sql_error *e)
{
    struct arena *a = call->context->arena;
    struct sql_fields fields = {0};

    for (int i = 0; i < call->n_arguments - 1; i++)
        *vector_add(a, &fields) = (struct sql_field){i ? arena_printf(a, "col%d", i - 1) : "sort_col",
                                                     call->arguments[i].type, true};
    if (fields.n > 1)
        call->type = sql_type_array(a, sql_type_struct(a, fields));
    return read_limit(call, &call->arguments[fields.n], e);
}

static void top_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    const size_t compared = entry_of_row(c, 0).value.len;

    for (int i = 1; i < c->n - 1 && c->text->len <= ONE_TIME_STATE_BYTES_MAX; i++)
        sql_value_pack(c->text, &c->v[i]);
    ranking_put(c, state, (struct entry){.tag = (int64_t)compared, .value = bytes_slice(c->text)});
}

static struct sql_value top_result(struct sql_computation *c, struct slice state)
{
    if (c->bound->limit)
        return unpack_entries(c, state, c->n - 1);
    return only_value(c, state);
}

/* Prepares a call with the arguments (value, [how many], [whether to ignore NULLs]). By default, NULLs are
 * ignored. */
bool sql_prepare_by_offset(struct sql_call *call, struct sql_error *e)
{
    const struct sql_argument *last = &call->arguments[call->n_arguments - 1];
    const bool has_flag = call->n_arguments > 1 && last->type->kind == SQL_BOOLEAN;
    struct sql_bound *bound = call->bound;

    bound->parameters[0].takes_null = has_flag && !last->constant->integer;
    return call->n_arguments - has_flag == 1 || read_limit(call, &call->arguments[1], e);
}

static void by_offset_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    ranking_put(c, state, entry_of_row(c, sequence));
}

/* The result lists the oldest value first. LATEST_BY_OFFSET ranks the newest first, so its items, to which
 * `result` points, are reversed. */
static struct sql_value by_offset_result(struct sql_computation *c, struct slice state)
{
    struct sql_value result = c->bound->limit ? collect_result(c, state) : only_value(c, state);

    for (int i = 0, k = c->items.n - 1; i < k && c->variant == SQL_LARGEST; i++, k--) {
        struct sql_value newer = c->items.v[i];

        c->items.v[i] = c->items.v[k];
        c->items.v[k] = newer;
    }
    return result;
}

const struct sql_aggregator sql_aggregator_top = {top_add, NULL, ranking_merge, top_result};
const struct sql_aggregator sql_aggregator_top_distinct = {top_add, NULL, ranking_merge, top_result};
const struct sql_aggregator sql_aggregator_by_offset = {by_offset_add, NULL, ranking_merge, by_offset_result};
