/* Remembers each object that a cluster's folder has ever had, and follows the references between them. It is written from the
 * documented formats, without the code of bucket/format. Objects are as their writers sent them, so one that can't be read fails a check.
 *
 * Memory: the history's arena. */
#pragma once
#include "base/containers/map.h"
#include "history.h"

enum {
    STORED_PACK = 1,
    STORED_PAGE,
    STORED_CATALOG,
    STORED_SNAPSHOT,
    STORED_POINT,
    STORED_DRAFT,
    STORED_RECEIPT
}; /* kinds */

struct stored_object {
    const char *key;
    struct slice content;
    int kind;
    int64_t stamp_ms;
    int writer;
    int64_t written_ns, removed_ns; /* NEVER: it is there */
    int needs;                      /* by how many references the roots lead to it */
    int unconfirmed_needs;          /* likewise from points without a receipt, and from harmed ones */
    int64_t spared_ns;              /* when that number has last changed */
    struct stored_object *receipt;  /* of a point, once it has one */
    int64_t needed_ns;              /* last, or else when it was written */
    const char *needed_by;
    int64_t harmed_ns;  /* when the bucket last lost, archived or hid it; 0: never */
    uint32_t readers;   /* the nodes that have read it, or have put it back after a harm */
    bool is_in_a_point; /* one has led to it */
    bool is_cut_off;    /* a point has led to it through a harmed object */
    bool is_inherited;  /* an earlier cluster with the same id has written it */
};

struct stored_objects {
    struct bucket_history *history;
    struct codec_cache *codecs;
    struct map by_id;
    VECTOR(struct stored_object *);
};

/* Returns NULL if the key has no id. A new object has only its key, kind and stamp. */
struct stored_object *stored_object_named(struct stored_objects *all, const char *key);

struct stored_run {
    int64_t first, end;
    uint64_t series;
    struct slice batches;
    struct stored_object *catalog, *page, *pack; /* the way to them; the first two may be NULL */
};
struct stored_runs {
    VECTOR(struct stored_run);
};

/* Its records are in `tiered` up to runs_from, and then in the root's runs of its series. */
struct stored_partition {
    struct uuid topic;
    int index;
    int64_t start, runs_from, end;
    uint64_t series;
    bool is_stale;
    struct stored_runs tiered;
};

/* A committed catalog or a restore point, with all that it leads to. */
struct stored_root {
    const char *name;
    VECTOR(struct stored_object *) objects;
    struct stored_runs runs;
    /* Of a point. */
    VECTOR(struct stored_partition) partitions;
    bool is_partial;
    bool needs_request; /* it is partial, and not only for want of leaders, so no restore takes it unasked */
    int64_t lineage;
};
struct stored_root stored_catalog_read(struct stored_objects *all, const char *name, struct slice ref);
struct stored_root stored_point_read(struct stored_objects *all, const char *name,
                                     const struct stored_object *point);

struct stored_batches {
    VECTOR(struct batch_view);
};
/* Adds the batches between two offsets. Returns `end`, or the first offset that no run of the series has. */
int64_t stored_runs_read(const struct stored_runs *runs, uint64_t series, int64_t first, int64_t end,
                         struct arena *a, struct stored_batches *out);
struct stored_object *stored_point_of_receipt(
    struct stored_objects *all, const struct stored_object *receipt); /* NULL: it is a draft's */
