/* Avro's schema resolution: can the reader read all that the writer can write? Logical types play no part, as
 * in Java. A pair of named types counts as readable while it is being compared, which ends the recursion. */
#include "base/containers/map.h"
#include "schema/avro/avro.h"

enum { PAIR_STEPS = 40 /* limits the memory of the map */ };

struct pair {
    const struct avro_type *types[2];
    enum { UNKNOWN, READABLE, UNREADABLE } verdict;
};

struct comparison {
    struct schema_work *work;
    struct map pairs;
    VECTOR(struct pair *) history; /* in the order in which their comparisons began */
    const struct avro_path *at;
};

#define FAIL(c, ...) avro_fail((c)->work, (c)->at, __VA_ARGS__)

static bool can_read(struct comparison *c, const struct avro_type *reader, const struct avro_type *writer);

bool avro_types_match(const struct avro_type *reader, const struct avro_type *writer)
{
    if (reader->kind == AVRO_BYTES || reader->kind == AVRO_STRING)
        return writer->kind == AVRO_BYTES || writer->kind == AVRO_STRING;
    if (reader->kind != writer->kind)
        return writer->kind >= AVRO_INT && writer->kind < reader->kind && reader->kind <= AVRO_DOUBLE;
    return strcmp(avro_short_name(reader->name), avro_short_name(writer->name)) == 0 ||
           avro_find(&reader->aliases, SLICE(writer->name));
}

static bool can_read_field(struct comparison *c, const struct avro_member *reader,
                           const struct avro_type *writer)
{
    const struct avro_member *found = avro_find(&writer->members, SLICE(reader->name));
    const struct avro_list *aliases = &reader->field->aliases;

    if (!schema_step(c->work, (1 + aliases->n) * AVRO_FIND_STEPS))
        return false;
    each (aliase, *aliases) {
        const struct avro_member *other = avro_find(&writer->members, SLICE(aliase->name));

        if (found && other)
            return FAIL(c, "the reader's aliases make it match both %s and %s of the writer", found->name,
                        other->name);
        found = found ? found : other;
    }
    if (found)
        return can_read(c, reader->type, found->type);
    return reader->field->default_value ||
           FAIL(c, "the writer doesn't have it, and the reader has no default for it");
}

static bool can_read_record(struct comparison *c, const struct avro_type *reader,
                            const struct avro_type *writer)
{
    bool ok = true;

    for (int i = 0; i < reader->members.n && !c->work->exceeded; i++) {
        const struct avro_path here = {c->at, reader->members.v[i].name};

        c->at = &here;
        ok &= can_read_field(c, &reader->members.v[i], writer);
        c->at = here.outer;
    }
    return ok;
}

static bool can_read_enum(struct comparison *c, const struct avro_type *reader,
                          const struct avro_type *writer)
{
    for (int i = 0; i < writer->members.n && !reader->default_symbol; i++) {
        const char *symbol = writer->members.v[i].name;

        if (!schema_step(c->work, AVRO_FIND_STEPS) || !avro_find(&reader->members, SLICE(symbol)))
            return FAIL(c, "the reader's enum %s lacks the writer's symbol %s, and has no default",
                        reader->name, symbol);
    }
    return true;
}

static bool can_read_members(struct comparison *c, const struct avro_type *reader,
                             const struct avro_type *writer)
{
    const struct pair key = {{reader, writer}, UNKNOWN};
    struct pair *pair = map_get(&c->pairs, slice_of(key.types, sizeof(key.types)));

    if (!pair) {
        if (!schema_step(c->work, PAIR_STEPS))
            return false;
        pair = arena_alloc(c->work->arena, sizeof(*pair));
        *pair = key;
        map_put(&c->pairs, slice_of(pair->types, sizeof(pair->types)), pair);
    }
    if (pair->verdict == UNKNOWN) {
        pair->verdict = READABLE;
        *vector_add(c->work->arena, &c->history) = pair;
        if (!(reader->kind == AVRO_ENUM ? can_read_enum : can_read_record)(c, reader, writer))
            pair->verdict = UNREADABLE;
    }
    if (pair->verdict == UNREADABLE && c->work->problems.n == 0) /* a union has dropped the details */
        return FAIL(c, "the reader's %s can't read the writer's %s", reader->name, writer->name);
    return pair->verdict == READABLE;
}

/* These verdicts may rest on a pair that counted as readable, and turned out not to be. */
static void forget_readable_since(struct comparison *c, int n)
{
    for (; c->history.n > n; c->history.n--)
        if (c->history.v[c->history.n - 1]->verdict == READABLE)
            c->history.v[c->history.n - 1]->verdict = UNKNOWN;
}

static bool can_any_branch_read(struct comparison *c, const struct avro_type *reader,
                                const struct avro_type *writer)
{
    const int n_problems = c->work->problems.n, n_pairs = c->history.n;
    bool has_match = false;

    for (int i = 0; i < reader->members.n && schema_step(c->work, 1); i++) {
        if (!avro_types_match(reader->members.v[i].type, writer))
            continue;
        has_match = true;
        forget_readable_since(c, n_pairs);
        if (can_read(c, reader->members.v[i].type, writer)) {
            c->work->problems.n = n_problems;
            return true;
        }
    }
    return !has_match && FAIL(c, "the reader's union has no branch for the writer's %s", writer->name);
}

static bool report_mismatch(struct comparison *c, const struct avro_type *reader,
                            const struct avro_type *writer)
{
    if (reader->kind == writer->kind)
        return FAIL(c, "the writer's %s is named %s, but the reader's is named %s and has no alias for it",
                    avro_kind_name(writer->kind), writer->name, reader->name);
    return FAIL(c, "the reader's %s can't read the writer's %s", avro_kind_name(reader->kind),
                avro_kind_name(writer->kind));
}

static bool can_read(struct comparison *c, const struct avro_type *reader, const struct avro_type *writer)
{
    bool ok = true;

    if (writer->kind == AVRO_UNION) {
        for (int i = 0; i < writer->members.n && schema_step(c->work, 1); i++)
            ok &= can_read(c, reader, writer->members.v[i].type);
        return ok;
    }
    if (reader->kind == AVRO_UNION)
        return can_any_branch_read(c, reader, writer);
    if (!avro_types_match(reader, writer))
        return report_mismatch(c, reader, writer);
    if (reader->size != writer->size)
        return FAIL(c, "the reader's %s has %d bytes, but the writer's has %d", reader->name, reader->size,
                    writer->size);
    if (reader->kind <= AVRO_STRING || reader->kind == AVRO_FIXED)
        return true;
    if (!schema_enter(c->work))
        return false;
    ok = reader->items ? can_read(c, reader->items, writer->items) : can_read_members(c, reader, writer);
    schema_leave(c->work);
    return ok;
}

bool avro_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer)
{
    struct comparison c = {.work = w};
    bool ok;

    map_init(&c.pairs, w->arena->heap, w->seed);
    ok = can_read(&c, avro_root(reader), avro_root(writer));
    map_drop(&c.pairs);
    return ok && !w->exceeded;
}
