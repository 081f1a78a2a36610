/* Avro's schema resolution: can the reader read all that the writer can write? Logical types play no part, as
 * in Java. A pair of named types counts as readable while it is being compared, which ends the recursion. */
#include "base/containers/map.h"
#include "schema/avro/avro.h"

enum { PAIR_STEPS = 40 /* the cost of a new pair, which is high in order to limit the memory of the map */ };

/* A record or enum of the reader, and its counterpart of the writer. The verdict is remembered, so that types
 * which are used in many places are compared only once. */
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

/* Returns true if one field of the reader gets a value from the writer's record. Either exactly one field of
 * the writer has the field's name or one of its aliases, and a readable type, or the field has a default. */
static bool can_read_field(struct comparison *c, const struct avro_member *reader,
                           const struct avro_type *writer)
{
    const struct avro_member *found = avro_find(&writer->members, SLICE(reader->name));
    const struct avro_list *aliases = &reader->field->aliases;

    if (!schema_step(c->work, (1 + aliases->n) * AVRO_FIND_STEPS))
        return false;
    each (alias, *aliases) {
        const struct avro_member *other = avro_find(&writer->members, SLICE(alias->name));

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

/* Goes on after a field that can't be read, so that the user learns of all problems at once. */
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
    if (reader->default_symbol) /* the reader takes the default for any symbol that it lacks */
        return true;
    each (member, writer->members) {
        const char *symbol = member->name;

        if (!schema_step(c->work, AVRO_FIND_STEPS) || !avro_find(&reader->members, SLICE(symbol)))
            return FAIL(c, "the reader's enum %s lacks the writer's symbol %s, and has no default",
                        reader->name, symbol);
    }
    return true;
}

/* Compares the fields of two records, or the symbols of two enums, unless the pair has a verdict already. */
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
        pair->verdict = READABLE; /* for now, in case the record refers to itself */
        *vector_add(c->work->arena, &c->history) = pair;
        if (reader->kind == AVRO_ENUM && !can_read_enum(c, reader, writer))
            pair->verdict = UNREADABLE;
        if (reader->kind != AVRO_ENUM && !can_read_record(c, reader, writer))
            pair->verdict = UNREADABLE;
    }
    /* The pair's problems may have been dropped, because they came up in a union of which another branch was
     * readable. A refusal needs at least one message. */
    if (pair->verdict == UNREADABLE && c->work->problems.n == 0)
        return FAIL(c, "the reader's %s can't read the writer's %s", reader->name, writer->name);
    return pair->verdict == READABLE;
}

/* Forgets the verdicts READABLE of all pairs after the first `n` of the history. Such a verdict may rest on a
 * pair that counted as readable while it was being compared, and then turned out to be unreadable. */
static void forget_readable_since(struct comparison *c, int n)
{
    for (; c->history.n > n; c->history.n--)
        if (c->history.v[c->history.n - 1]->verdict == READABLE)
            c->history.v[c->history.n - 1]->verdict = UNKNOWN;
}

/* Returns true if a branch of the reader's union can read the writer's type. The problems of the branches
 * that were tried in vain are then dropped. */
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
    if (has_match) /* the matching branches have reported why they can't read the type */
        return false;
    return FAIL(c, "the reader's union has no branch for the writer's %s", writer->name);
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

    if (writer->kind == AVRO_UNION) { /* the writer may have chosen any branch */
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
    if (reader->kind <= AVRO_STRING || reader->kind == AVRO_FIXED) /* the type has no contents to compare */
        return true;
    if (!schema_enter(c->work))
        return false;
    if (reader->items)
        ok = can_read(c, reader->items, writer->items);
    else
        ok = can_read_members(c, reader, writer);
    schema_leave(c->work);
    return ok;
}

bool avro_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer)
{
    struct comparison c = {.work = w};

    map_init(&c.pairs, w->arena->heap, w->seed);
    const bool ok = can_read(&c, avro_root(reader), avro_root(writer));
    map_drop(&c.pairs);
    return ok && !w->exceeded;
}
