/* Infers a SQL type from examples of JSON. At each place, such as a field, each record has one vote, and the
 * most common fields are the first to get room. So a single record can't change a type, crowd out a field or
 * take over a field's name. Only in a small sample can one record widen a number. */
#include "base/containers/map.h"
#include "base/text/utf8.h"
#include "sql/formats/format.h"
#include "sql/formats/json.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <stdlib.h>

enum {
    DEPTH_MAX = 12, /* what lies deeper is a STRING with JSON */
    NAME_BYTES_MAX = 255,
    STRUCT_FIELDS_MAX = 1000,
    ALL_FIELDS_MAX = 5000,
    ITEMS_OF_RECORD_MAX = 1000, /* the items that one record contributes at one place */
    NAMES_MAX = 20000,
    /* If the objects at one place have more names than MANY_NAMES, a name that only one record has is left
     * out. If also more than MANY_RECORDS records bring new names, the names are data, and a nested object
     * becomes a MAP. */
    MANY_NAMES = 200,
    MANY_RECORDS = 10,
    MANY_NUMBERS = 100, /* From this many records with numbers, it takes two records to widen the type. */
};

/* What a record can vote for. A NUMBER may also get votes for the last three, which decide its width. */
enum json_class { TEXT, BOOLEAN, NUMBER, ARRAY, OBJECT, FRACTION, BEYOND_DOUBLE, BEYOND_BIGINT, CLASSES };

/* A count of records. A record's examples are adjacent, so `last_record` suffices to count each record
 * once. */
struct votes {
    int count, last_record;
};

/* A member's name that occurs in the objects at one place, with the values that it has there. */
struct name {
    struct slice text;
    int order; /* of first appearance */
    struct votes votes;
    struct sql_examples examples;
    const struct sql_type *type;
};
struct names {
    VECTOR(struct name *);
    struct votes with_new_names;
};

struct inference {
    struct arena *arena;
    uint64_t seed;
    int depth, fields_left;
};

static const struct sql_type *infer(struct inference *in, const struct sql_examples *examples);

/* A great majority tolerates one exception, or a tenth. */
bool sql_is_great_majority(int count, int total)
{
    const int others = total - count;

    return count > others && (others <= 1 || others <= total / 10);
}

static void vote(struct votes *v, int record)
{
    v->count += v->count == 0 || v->last_record != record;
    v->last_record = record;
}

/* A number that no SQL type can hold votes for TEXT. A DOUBLE holds integers exactly up to 2^53. */
static void vote_for_number(struct votes votes[CLASSES], struct sql_example x)
{
    const bool is_integer = !memchr(x.text.p, '.', x.text.len) && !memchr(x.text.p, 'e', x.text.len) &&
                            !memchr(x.text.p, 'E', x.text.len);
    struct sql_value v;
    bool fits;

    if (is_integer)
        fits = sql_decimal_parse(x.text, 0, SQL_ROUND_EXACT, &v);
    else
        fits = sql_double_parse(x.text, &v.real);
    if (!fits) {
        vote(&votes[TEXT], x.record);
        return;
    }
    vote(&votes[NUMBER], x.record);
    if (!is_integer)
        vote(&votes[FRACTION], x.record);
    if (is_integer && (v.unscaled > INT64_C(1) << 53 || -v.unscaled > INT64_C(1) << 53))
        vote(&votes[BEYOND_DOUBLE], x.record);
    if (is_integer && v.unscaled != (int64_t)v.unscaled)
        vote(&votes[BEYOND_BIGINT], x.record);
}

/* Counts the votes, and returns the class that has a great majority, or else TEXT. Nulls don't vote. */
static enum json_class elect(const struct sql_examples *examples, struct votes votes[CLASSES])
{
    enum json_class best = TEXT;
    int total = 0;
    static const enum json_class by_first_byte[128] = {
        ['t'] = BOOLEAN, ['f'] = BOOLEAN, ['['] = ARRAY, ['{'] = OBJECT};

    each (example, *examples) {
        const uint8_t first = *example->text.p;

        if (first == '"' || by_first_byte[first])
            vote(&votes[by_first_byte[first]], example->record);
        else if (first != 'n')
            vote_for_number(votes, *example);
    }
    for (enum json_class k = TEXT; k <= OBJECT; k++) {
        best = votes[k].count > votes[best].count ? k : best;
        total += votes[k].count;
    }
    return sql_is_great_majority(votes[best].count, total) ? best : TEXT;
}

/* Returns true if at least half of the records with a non-empty string have a whole date or timestamp. */
static bool are_times(const struct sql_examples *examples)
{
    struct votes times = {0}, others = {0};

    each_value (x, *examples) {
        const struct slice text = *x.text.p == '"' ? slice_of(x.text.p + 1, x.text.len - 2) : SLICE_NULL;

        if (text.len >= strlen("2020-05-26") && sql_timestamp_parse(text, &(int64_t){0}))
            vote(&times, x.record);
        else if (text.len > 0)
            vote(&others, x.record);
    }
    return times.count > 0 && times.count >= others.count;
}

/* Returns the items within those examples that begin with `bracket`, which is [ or {. With `with_names`, each
 * member of an object gives two items: its name, and then its value. */
static struct sql_examples list_items(struct arena *a, const struct sql_examples *examples, uint8_t bracket,
                                      bool with_names)
{
    struct sql_examples items = {0};

    for (int i = 0, n = 0; i < examples->n; i++) {
        const struct sql_example x = examples->v[i];
        struct slice rest = x.text, name = SLICE_NULL, value;

        if (i > 0 && examples->v[i - 1].record != x.record)
            n = 0; /* `n` counts the items of one record. */
        for (; *x.text.p == bracket && n < ITEMS_OF_RECORD_MAX &&
               json_next(a, &rest, bracket == '{' ? &name : NULL, &value);
             n++) {
            if (with_names)
                *vector_add(a, &items) = (struct sql_example){name, x.record};
            *vector_add(a, &items) = (struct sql_example){value, x.record};
        }
    }
    return items;
}

/* Collects the members of the objects among the examples, by name. Names that can't be a field's are
 * skipped. */
static struct names group_by_name(struct arena *a, uint64_t seed, const struct sql_examples *examples)
{
    const struct sql_examples items = list_items(a, examples, '{', true);
    struct names names = {0};
    struct map by_text;

    map_init(&by_text, a->heap, seed);
    for (int i = 0; i < items.n; i += 2) {
        const struct slice text = items.v[i].text;
        struct name *name = map_get(&by_text, text);

        if (!name) {
            if (text.len == 0 || text.len > NAME_BYTES_MAX || utf8_printable_len(text) < text.len ||
                names.n == NAMES_MAX)
                continue;
            name = arena_alloc(a, sizeof(*name));
            *name = (struct name){.text = text, .order = names.n};
            *vector_add(a, &names) = name;
            map_put(&by_text, text, name);
            vote(&names.with_new_names, items.v[i].record);
        }
        vote(&name->votes, items.v[i].record);
        *vector_add(a, &name->examples) = items.v[i + 1];
    }
    map_drop(&by_text);
    return names;
}

static int compare_orders(const void *left, const void *right)
{
    const struct name *const *x = left, *const *y = right;

    return (*x)->order - (*y)->order;
}

static int compare_votes(const void *left, const void *right)
{
    const struct name *const *x = left, *const *y = right;

    return (*y)->votes.count - (*x)->votes.count ?: compare_orders(left, right);
}

/* Removes a name of a single record that differs from a common name only in case. A query may name a field in
 * any case, but prefers the exact spelling, so one record with "ID" could take queries away from "id". */
static void remove_rare_spellings(struct names *by_votes)
{
    for (int i = by_votes->n - 1; i > 0; i--) {
        const struct name *rare = by_votes->v[i];

        for (int k = 0; rare->votes.count == 1 && by_votes->v[k]->votes.count >= MANY_RECORDS; k++) {
            const struct slice common = by_votes->v[k]->text;

            if (common.len == rare->text.len &&
                strncasecmp((char *)common.p, (char *)rare->text.p, common.len) == 0) {
                vector_remove(by_votes, i, 1);
                break;
            }
        }
    }
}

/* Returns a STRUCT with the most common names, in the order in which they first appear. Returns a MAP if
 * there are no names, if no more fields are allowed, or if the names look like data. */
static const struct sql_type *infer_object(struct inference *in, struct arena *scratch,
                                           const struct sql_examples *examples)
{
    struct names names = group_by_name(scratch, in->seed, examples);
    struct sql_fields fields = {0};
    int n = 0;
    const bool are_names_data =
        in->depth > 1 && names.n > MANY_NAMES && names.with_new_names.count > MANY_RECORDS;

    if (names.n == 0 || in->fields_left == 0 || are_names_data) {
        const struct sql_examples values = list_items(scratch, examples, '{', false);

        return sql_type_map(in->arena, sql_type_of(SQL_STRING), infer(in, &values));
    }
    qsort(names.v, (size_t)names.n, sizeof(*names.v), compare_votes);
    const int votes_min = names.n > MANY_NAMES && names.v[0]->votes.count > 1 ? 2 : 1;

    names.n = min(names.n, STRUCT_FIELDS_MAX);
    remove_rare_spellings(&names);
    /* This level's fields get their room before nested fields do. */
    for (; n < names.n && in->fields_left > 0 && names.v[n]->votes.count >= votes_min; n++)
        in->fields_left--;
    for (int i = 0; i < n; i++)
        names.v[i]->type = infer(in, &names.v[i]->examples);
    qsort(names.v, (size_t)n, sizeof(*names.v), compare_orders);
    for (int i = 0; i < n; i++)
        *vector_add(in->arena, &fields) =
            (struct sql_field){arena_str(in->arena, names.v[i]->text), names.v[i]->type, .keeps_case = true};
    return sql_type_struct(in->arena, fields);
}

/* Returns the type for the examples at one place. Numbers are BIGINTs, unless enough have a fraction or are
 * too large. */
static const struct sql_type *infer(struct inference *in, const struct sql_examples *examples)
{
    struct votes votes[CLASSES] = {0};
    const enum json_class elected = elect(examples, votes);
    const int widening_votes = votes[NUMBER].count < MANY_NUMBERS ? 1 : 2;
    const struct sql_type *type;
    struct arena scratch;

    if (elected == NUMBER && votes[FRACTION].count >= widening_votes &&
        votes[FRACTION].count >= votes[BEYOND_DOUBLE].count)
        return sql_type_of(SQL_DOUBLE);
    if (elected == NUMBER && votes[BEYOND_BIGINT].count >= widening_votes)
        return sql_type_decimal(in->arena, SQL_DECIMAL_DIGITS, 0);
    if (elected == NUMBER)
        return sql_type_of(SQL_BIGINT);
    if (elected == TEXT && are_times(examples))
        return sql_type_string_of_times();
    if (elected < ARRAY || in->depth == DEPTH_MAX)
        return sql_type_of(elected == BOOLEAN ? SQL_BOOLEAN : SQL_STRING);
    arena_init(&scratch, in->arena->heap, SIZE_MAX);
    in->depth++;
    if (elected == ARRAY) {
        const struct sql_examples elements = list_items(&scratch, examples, '[', false);

        type = sql_type_array(in->arena, infer(in, &elements));
    } else {
        type = infer_object(in, &scratch, examples);
    }
    in->depth--;
    arena_drop(&scratch);
    return type;
}

const struct sql_type *sql_json_infer(struct arena *a, uint64_t seed, const struct sql_examples *examples)
{
    return infer(&(struct inference){.arena = a, .seed = seed, .fields_left = ALL_FIELDS_MAX}, examples);
}
