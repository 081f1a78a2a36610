/* A receipt is the object that a writer adds once its restore point has arrived in time (point.h). Its content is a guide to the point,
 * so that a command can answer these questions with a few requests:
 *
 *     How large is each of 10,000 points?             the summary, which one short request reads
 *     Which point was the last to have this topic?    the names
 *     Which of 2,000 pages can list its runs?         the scopes of the pages (catalog.h)
 *
 * All of that is a hint: without it the same answers only take longer. The receipts of release 0.3.0 are empty.
 *
 * Memory: from the arena that is passed along. */
#pragma once
#include "bucket/format/catalog.h"

struct point_summary {
    bool is_known; /* false: the receipt is empty or lost, and all other fields are 0 */
    bool is_partial;
    uint32_t lineage;
    int32_t n_topics; /* without the internal ones */
    int32_t n_partitions, n_stale;
    int64_t bytes, tiered_bytes; /* estimates; `bytes` leaves out the tiered records */
};

/* A topic that this point has, or that an earlier point had. */
struct topic_name {
    uint64_t name_hash;
    uint32_t id_hash;
    uint32_t last_point; /* the number of the newest point that has the topic */
};
struct topic_names {
    VECTOR(struct topic_name); /* by the two hashes */
    /* The list has all topics of the points with this or a higher number. 0: no point has used the list. */
    uint32_t known_from;
};
enum { DELETED_NAMES_MAX = 1024 };
struct topic_name topic_name_of(struct slice name, struct uuid id, uint32_t point);
/* Call it after adding all topics of the point with this number. It sorts the names, and forgets the topics that were deleted first. */
void topic_names_settle(struct topic_names *names, uint32_t point);

/* The log directories of the cluster's brokers. `weir format` gives each a random id, so a cluster that begins anew has none of them. */
struct disk_hashes {
    VECTOR(uint32_t);
};
struct disk_hashes disk_hashes_of(const struct image *image, struct arena *a);
/* True if both have disks, and none in common. */
bool disks_are_foreign(const struct disk_hashes *disks, const struct image *image, struct arena *a);

struct receipt {
    struct point_summary summary;
    struct topic_names names;
    /* For the writer of the next point. */
    bool is_broken;         /* the last complete point has lost objects */
    int64_t renewal_credit; /* bytes; see broker/services/backup/series.h */
    struct disk_hashes disks;
};

struct restore_point;
struct point_ids;
enum err receipt_write(struct bucket_call *c, const struct restore_point *point); /* point_write() calls it */
/* Sets point->receipt, and the scopes of the point's pages. An empty or lost receipt is no error, and changes nothing. */
enum err point_read_receipt(struct bucket_call *c, struct arena *a, struct restore_point *point);
enum err point_read_summary(struct bucket_call *c, const struct object_id *point, struct point_summary *out);

/* Indexes into a list of points. A name can have belonged to several topics, one after the other. */
struct topic_search {
    int newest;    /* the last point of the newest topic with the name; -1: none was found */
    int namesake;  /* the last point of the topic before that one; -1: none was found */
    int n_unknown; /* no receipt tells about so many of the oldest points; only their snapshots do */
};
/* It takes one request, and one more for each DELETED_NAMES_MAX topics that were deleted. If the last point of a topic was deleted,
 * the result is the point before, which may lack the topic. */
enum err points_find_topic(struct bucket_call *c, const struct point_ids *points, struct slice name,
                           struct topic_search *out);
