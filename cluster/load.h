/* Sums up which clients, users, topics and partitions cause a cluster's load, for `weir top`. A broker uses
 * this to add up the numbers of its event loops, and the command uses it to add up the numbers of all
 * brokers. It does no I/O.
 *
 * A "row" has the load of one client, user, topic or partition. The row's "view" says which of the four the
 * row is about.
 *
 * Memory: the rows and their names are copied into the arena. */
#pragma once
#include "base/containers/map.h"
#include "proto/schema/NodeLoad.h"

/* Whether an entry of `weir top` has the load of a client, a user, a topic or a partition. The API NodeLoad
 * uses these numbers. */
enum load_view { LOAD_CLIENTS, LOAD_USERS, LOAD_TOPICS, LOAD_PARTITIONS, LOAD_VIEWS };
enum load_order {
    /* Sorts by the bytes in both directions. Each request counts as LOAD_REQUEST_BYTES extra bytes, so that a
     * flood of small requests also ranks high. */
    LOAD_BY_BYTES,
    LOAD_BY_BYTES_IN,
    LOAD_BY_BYTES_OUT,
    LOAD_BY_REQUESTS,
    LOAD_BY_ERRORS,
    LOAD_BY_THROTTLE,
    LOAD_ORDERS
};
enum { LOAD_REQUEST_BYTES = 1000, LOAD_ROWS_MAX = 1000 };

typedef struct NodeLoadResponse_Row load_row;

struct load_sum {
    struct arena *arena;
    struct map rows;
    struct bytes key;
};

struct load_rows {
    load_row *v;
    int n;
};

void load_sum_init(struct load_sum *s, struct arena *a, uint64_t seed);
/* Frees the sum's own memory. The rows stay valid, because they are in the arena. */
void load_sum_drop(struct load_sum *s);
/* Adds `row`, which is the load of one client, user, topic or partition, to the sum for that same client,
 * user, topic or partition. Rates are added up, and a rate that is negative or NaN counts as 0. Throttling
 * isn't added up: a client gets the value of the broker that throttles it most. */
void load_sum_add(struct load_sum *s, const load_row *row);
/* Like load_sum_add(), but also adds a client's load to its user's row, and a partition's load to its topic's
 * row. */
void load_sum_add_with_parent(struct load_sum *s, const load_row *row);
/* Returns the loads of the busiest clients, users, topics or partitions, whichever `view` selects. The result
 * has at most `limit` entries, sorted by `order` with the busiest first. */
struct load_rows load_sum_busiest(const struct load_sum *s, enum load_view view, enum load_order order,
                                  int limit);
