/* Says what a name in FROM stands for: a stream or table that was declared, or else the topic of that name.
 *
 * A declared name matches in any case, unless a topic has exactly that spelling. Samples aren't kept: each statement takes its own. */
#pragma once
#include "tools/sql/tables/database.h"
#include "tools/sql/tables/schema.h"

struct sql_source {
    const char *name, *topic;
    bool is_table;     /* it has only the last value of each key */
    bool needs_sample; /* no columns were declared, and the schema has only the built-in ones */
    struct sql_schema schema;
};

/* The declarations of a session. */
struct sql_catalog {
    struct arena arena;
    VECTOR(struct sql_source);
};
/* Copies the source. Its topic needn't exist yet. `place` is for the error if the name is taken. */
bool sql_catalog_declare(struct sql_catalog *c, const struct sql_source *source, struct slice place,
                         struct sql_error *e);
const struct sql_source *sql_catalog_find(const struct sql_catalog *c, const char *name); /* NULL: none */
void sql_catalog_forget(struct sql_catalog *c, const char *name);

/* Returns the source that has exactly this name in d->sources, and adds it first if there is none. So a caller can fix the columns
 * of a name by adding a source there. */
struct sql_source *sql_source_find(struct sql_database *d, const char *name, struct slice place,
                                   struct sql_error *e);
/* If the source needs a sample, adds the fields of some of its oldest and newest records. */
bool sql_source_sample(struct sql_database *d, struct sql_source *source, struct sql_error *e);
/* Fails if there is no such topic, and suggests a similar name. */
bool sql_topic_check(struct sql_database *d, const char *topic, struct slice place, struct sql_error *e);
