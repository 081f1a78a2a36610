#include "judge.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

#define FOR_CHANGES(c, j, of_subject)                                                                        \
    for (const struct change *c = (j)->changes; c < (j)->changes + (j)->n_changes; c++)                      \
        if (c->at.subject == (of_subject) && c->outcome != OUTCOME_REFUSED)

/* ---- compatibility, by Avro's specification ---- */

const struct level *subject_level(int subject)
{
    static const struct level levels[LEVELS] = {{"NONE", false, false, false},
                                                {"BACKWARD", true, false, false},
                                                {"FULL_TRANSITIVE", true, true, true},
                                                {"FORWARD", false, true, false},
                                                {"BACKWARD_TRANSITIVE", true, false, true},
                                                {"FULL", true, true, false},
                                                {"FORWARD_TRANSITIVE", false, true, true}};

    return &levels[subject % LEVELS];
}

static bool can_read(const struct model_schema *reader, const struct model_schema *writer)
{
    for (int i = 0; i < FIELDS; i++) {
        enum field_type r = reader->fields[i], w = writer->fields[i];

        if (r != FIELD_ABSENT && w != FIELD_ABSENT && r != w && !(r == FIELD_LONG && w == FIELD_INT))
            return false;
    }
    return true;
}

static bool may_follow(const struct schema_judge *j, int subject, int older, int newer)
{
    const struct level *level = subject_level(subject);

    return (!level->backward || can_read(&j->schemas[newer], &j->schemas[older])) &&
           (!level->forward || can_read(&j->schemas[older], &j->schemas[newer]));
}

void judge_incompatible(const struct schema_judge *j, const struct change *r)
{
    bool conflicts = false, raced = false;

    FOR_CHANGES(c, j, r->at.subject)
    {
        if (!c->schema || may_follow(j, r->at.subject, c->schema, r->schema))
            continue;
        conflicts = true;
        raced |= c->outcome == OUTCOME_DONE && c->ended > r->began;
    }
    SIM_CHECK(conflicts, "s%d refuses schema %d, which conflicts with none", r->at.subject, r->schema);
    tally_add(TALLY_schemas_incompatible_in_a_race, raced);
}

/* ---- the history ---- */

struct change *judge_begin_change(struct schema_judge *j, struct change c)
{
    SIM_CHECK(j->n_changes < JUDGED_MAX, "the history is too long");
    c.began = sim_now(j->s);
    c.ended = SIM_FOREVER;
    j->changes[j->n_changes] = c;
    return &j->changes[j->n_changes++];
}

void judge_end_change(struct schema_judge *j, struct change *c, enum outcome outcome)
{
    c->outcome = outcome;
    if (outcome != OUTCOME_UNKNOWN)
        c->ended = sim_now(j->s);
    if (outcome == OUTCOME_DONE && c->schema)
        judge_id(j, c->id, c->schema);
    tally_add(TALLY_schemas_unknown_outcomes, outcome == OUTCOME_UNKNOWN);
}

static bool hits(const struct change *deletion, int version, bool permanently)
{
    return !deletion->schema && (deletion->permanent || !permanently) &&
           (deletion->at.version == ALL_VERSIONS || version == ALL_VERSIONS ||
            deletion->at.version == version);
}

static bool may_be_deleted(const struct schema_judge *j, struct place at, bool permanently, int64_t since)
{
    FOR_CHANGES(c, j, at.subject)
    {
        if (hits(c, at.version, permanently) && c->ended >= since)
            return true;
    }
    return false;
}

/* A registration may just have found what an earlier one had written. */
static bool may_be_undone(const struct schema_judge *j, const struct change *registration, bool permanently)
{
    FOR_CHANGES(c, j, registration->at.subject)
    {
        if (c->schema == registration->schema)
            return may_be_deleted(j, c->at, permanently, c->began);
    }
    return false;
}

static bool may_be_registered(const struct schema_judge *j, struct listed v, int64_t since)
{
    FOR_CHANGES(c, j, v.at.subject)
    {
        if (c->schema == v.schema && c->ended >= since)
            return true;
    }
    return false;
}

/* ---- ids and versions ---- */

void judge_id(struct schema_judge *j, int id, int schema)
{
    SIM_CHECK(id > 0 && id < JUDGED_MAX, "there is an id %d", id);
    SIM_CHECK(!j->ids[id].schema || j->ids[id].schema == schema, "id %d means the schemas %d and %d", id,
              j->ids[id].schema, schema);
    j->ids[id].schema = schema;
}

bool judge_id_must_stay(const struct schema_judge *j, int id)
{
    for (const struct change *c = j->changes; c < j->changes + j->n_changes; c++)
        if (c->id == id && c->outcome == OUTCOME_DONE && !may_be_undone(j, c, true))
            return true;
    return false;
}

static bool is_same_place(struct place a, struct place b)
{
    return a.subject == b.subject && a.version == b.version;
}

/* Returns when it was first seen. */
static int64_t sight(struct schema_judge *j, struct listed v)
{
    judge_id(j, v.id, v.schema);
    SIM_CHECK(may_be_registered(j, v, 0), "s%d has schema %d, which was refused or never sent", v.at.subject,
              v.schema);
    for (int i = 0; i < j->sightings.n; i++) {
        const struct sighting *old = &j->sightings.v[i];

        if (!is_same_place(old->what.at, v.at))
            continue;
        if (old->what.id == v.id)
            return old->first_seen;
        SIM_CHECK(may_be_deleted(j, v.at, true, 0), "version %d of s%d had id %d, and now has %d",
                  v.at.version, v.at.subject, old->what.id, v.id);
    }
    *vector_add(j->heap, &j->sightings) = (struct sighting){v, sim_now(j->s)};
    return sim_now(j->s);
}

void judge_version(struct schema_judge *j, struct listed v)
{
    (void)sight(j, v);
}

/* ---- listings ---- */

static void check_not_deleted(struct schema_judge *j, struct listed v, bool permanently, int64_t as_of)
{
    int64_t first_seen = sight(j, v);

    FOR_CHANGES(c, j, v.at.subject)
    {
        if (hits(c, v.at.version, permanently) && c->began > first_seen && c->ended <= as_of)
            SIM_CHECK(may_be_registered(j, v, first_seen), "version %d of s%d is back after its deletion",
                      v.at.version, v.at.subject);
    }
}

/* An older version that is still live was so when this one came. */
static void check_live_version(const struct schema_judge *j, const struct listed *all, int i)
{
    const struct place at = all[i].at;

    for (int k = i - 1; k >= 0 && all[k].at.subject == at.subject; k--) {
        SIM_CHECK(all[k].schema != all[i].schema, "s%d has schema %d twice", at.subject, all[i].schema);
        if (subject_level(at.subject)->transitive || all[k].at.version + 1 == at.version)
            SIM_CHECK(may_follow(j, at.subject, all[k].schema, all[i].schema),
                      "the versions %d and %d of s%d aren't compatible", all[k].at.version, at.version,
                      at.subject);
    }
}

static bool has_place(const struct listed *all, int n, struct place at)
{
    for (int i = 0; i < n; i++)
        if (is_same_place(all[i].at, at))
            return true;
    return at.version == 0;
}

static void check_stored_version(const struct schema_judge *j, const struct listed *all, int n, int i)
{
    const struct place at = all[i].at, before = {at.subject, at.version - 1};

    SIM_CHECK(has_place(all, i, before) || may_be_deleted(j, before, false, 0), "s%d lacks version %d",
              at.subject, before.version);
    SIM_CHECK(has_place(all, n, j->schemas[all[i].schema].reference),
              "version %d of s%d has lost its reference", at.version, at.subject);
}

void judge_listing(struct schema_judge *j, const struct listed *all, int n, bool with_deleted, int64_t as_of)
{
    for (int i = 0; i < n; i++) {
        check_not_deleted(j, all[i], with_deleted, as_of);
        if (with_deleted)
            check_stored_version(j, all, n, i);
        else
            check_live_version(j, all, i);
    }
    for (const struct change *c = j->changes; c < j->changes + j->n_changes; c++) {
        bool found = false;

        if (!c->schema || c->outcome != OUTCOME_DONE || c->ended > as_of)
            continue;
        for (int i = 0; i < n && !found; i++)
            found = all[i].at.subject == c->at.subject && all[i].id == c->id;
        SIM_CHECK(found || may_be_undone(j, c, with_deleted), "s%d has lost id %d", c->at.subject, c->id);
    }
    tally_add(TALLY_schemas_listings, 1);
}
