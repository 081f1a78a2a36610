/* The streams, tables, types and persistent queries of a service id, which all its prompts, pages and servers share through a topic.
 *
 * Loop:   the thread of the cluster's handle.
 * Memory: an image is valid until the next call that takes an error. */
#pragma once
#include "tools/sql/running/definition.h"

#define SQL_DEFAULT_SERVICE_ID "default_"

struct sql_stored_source {
    const struct sql_source *source;
    const char *text, *creator;
};
struct sql_stored_query {
    const struct sql_definition *definition;
    int64_t version; /* of the image in which its definition last changed */
    bool is_paused;
};
struct sql_stored_queries {
    VECTOR(struct sql_stored_query);
};
struct sql_catalog_image {
    int64_t version; /* rises with each change */
    VECTOR(struct sql_stored_source) sources;
    struct sql_stored_queries queries; /* the oldest first */
    struct sql_fields types;
};

struct sql_catalog;
/* It sends no request. The topic is created by the first change. */
struct sql_catalog *sql_catalog_new(struct heap *heap, struct sql_cluster *cluster, const char *service_id);
void sql_catalog_drop(struct sql_catalog *c);                         /* NULL is fine */
bool sql_catalog_refresh(struct sql_catalog *c, struct sql_error *e); /* reads up to the topic's end */
const struct sql_catalog_image *sql_catalog_image(const struct sql_catalog *c);
