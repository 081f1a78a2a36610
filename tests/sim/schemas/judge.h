/* Judges what the clients of the schema registry see. It knows only their requests and responses.
 *
 *  1. An id never means two schemas.
 *  2. An acknowledged schema stays in its subject with its id, unless a deletion may have hit it. A deleted one doesn't come back.
 *  3. Versions count from 1 without a gap, and keep their schemas, unless one was deleted permanently. No two live ones are the same.
 *  4. Live versions are compatible at their subject's level, and a schema is refused only if it conflicts with another.
 *  5. A version stays as long as another one refers to it.
 *  6. A broker that has served an id needs no leader to serve it again.
 *
 * A request without a definite response may take effect at any later time. A deposed leader may show an old state, so a listing has to
 * have only what was acknowledged before the last write on its connection. */
#pragma once
#include "base/containers/vector.h"
#include "tests/sim/node/three_nodes.h"

enum { FIELDS = 3, LEVELS = 7, ALL_VERSIONS = 0, JUDGED_MAX = 20000 };
enum field_type { FIELD_ABSENT, FIELD_INT, FIELD_LONG, FIELD_STRING, FIELD_TYPES };

struct level {
    const char *name;
    bool backward, forward, transitive;
};
const struct level *subject_level(int subject);

struct place {
    int subject, version;
};

/* An Avro record whose fields all have defaults. Its index is in its text, so no two are the same. */
struct model_schema {
    enum field_type fields[FIELDS];
    bool is_library;
    struct place reference; /* version 0: none */
};

struct listed {
    struct place at;
    int id, schema;
};

enum outcome { OUTCOME_UNKNOWN, OUTCOME_DONE, OUTCOME_REFUSED };

/* A registration or a deletion. */
struct change {
    struct place at; /* a registration has no version */
    int schema, id;  /* 0 for a deletion */
    bool permanent;
    enum outcome outcome;
    int64_t began, ended;
};

struct sighting {
    struct listed what;
    int64_t first_seen;
};

struct schema_judge {
    struct sim *s;
    struct heap *heap;
    struct model_schema schemas[JUDGED_MAX]; /* from 1 on */
    struct change changes[JUDGED_MAX];
    int n_schemas, n_changes;
    VECTOR(struct sighting) sightings;
    struct {
        int schema;
        int served_in[THREE + 1]; /* the life of that node */
    } ids[JUDGED_MAX];
};

struct change *judge_begin_change(struct schema_judge *j, struct change c);
void judge_end_change(struct schema_judge *j, struct change *c, enum outcome outcome);
void judge_incompatible(const struct schema_judge *j, const struct change *registration);
void judge_id(struct schema_judge *j, int id, int schema);
bool judge_id_must_stay(const struct schema_judge *j, int id);
void judge_version(struct schema_judge *j, struct listed v);
/* All versions in order. They include each change that had ended by `as_of`. */
void judge_listing(struct schema_judge *j, const struct listed *all, int n, bool with_deleted, int64_t as_of);
