/* A "receipt" is a small object that the writer of a restore point adds once the point has reached the bucket
 * in time. A point counts only with its receipt (point.h). The receipt's content is a guide to the point, so
 * that a command can answer these questions with a few requests:
 *
 * - How large is each of 10,000 points? The receipt's summary tells, and one short request reads it.
 * - Which point was the last to have this topic? The receipt's list of topic names tells.
 * - Which of the point's 2,000 pages can list this topic's runs? The receipt's page scopes tell (catalog.h).
 *
 * All of that content is only a hint: without it, the same answers just take longer. The receipt of an old
 * point may be empty.
 *
 * Memory: results are allocated from the arena that the caller passes. */
#pragma once
#include "bucket/format/catalog.h"

struct point_summary {
    /* False if the object with this summary is empty, missing or damaged; all other fields are then 0. */
    bool is_known;
    bool is_partial, is_nearly_complete; /* a nearly complete point is partial too */
    uint32_t lineage;
    int32_t n_topics; /* without the internal topics */
    int32_t n_partitions, n_stale;
    int64_t bytes, tiered_bytes; /* estimates; `bytes` leaves out the tiered records */
};

/* A topic that this restore point has, or that an earlier point had. Its name and id are stored as hashes. */
struct topic_name {
    uint64_t name_hash;
    uint32_t id_hash;
    uint32_t last_point; /* the number of the newest restore point that has the topic */
};
struct topic_names {
    VECTOR(struct topic_name); /* sorted by name_hash, then id_hash */
    /* The list of names is complete for all restore points whose number is at least this value. 0 if no point
     * has added its topics yet. */
    uint32_t known_from;
};
enum { DELETED_NAMES_MAX = 1024 };
struct topic_name topic_name_of(struct slice name, struct uuid id, uint32_t point);
/* Completes the list after all topics of the restore point with the number `point` were added. It sorts the
 * names and removes duplicates. If the list has more than DELETED_NAMES_MAX deleted topics, it forgets those
 * that were deleted longest ago. */
void topic_names_settle(struct topic_names *names, uint32_t point);

/* Hashes of the ids of all log directories of the cluster's brokers. `weir format` gives each directory a
 * random id. So a cluster that begins anew with the same cluster id has none of these hashes. */
struct disk_hashes {
    VECTOR(uint32_t);
};
struct disk_hashes disk_hashes_of(const struct image *image, struct arena *a);
/* True if `disks` come from another cluster than the metadata `image`: both list some log directories, but
 * they have none in common. */
bool disks_are_foreign(const struct disk_hashes *disks, const struct image *image, struct arena *a);

struct receipt {
    struct point_summary summary;
    struct topic_names names;
    /* The fields from here on are for the writer of the next restore point. */
    bool is_broken; /* objects of the last usable restore point are missing or damaged in the bucket */
    /* The bytes that the backup may spend on uploading records again in order to save space
     * (broker/services/backup/chain.h). */
    int64_t renewal_credit;
    struct disk_hashes disks;
};

struct restore_point;
struct point_ids;
/* Uploads the receipt, the small object that confirms and summarizes the restore point. point_write() calls
 * this function. */
enum err receipt_write(struct bucket_call *c, const struct restore_point *point);
/* Downloads the restore point's receipt (the small object that confirms and summarizes the point) into
 * point->receipt. From the receipt, it also sets the `scope` of each of point->pages, which says which topics
 * that page can list. An empty, missing or damaged receipt is no error, and changes nothing. */
enum err point_read_receipt(struct bucket_call *c, struct arena *a, struct restore_point *point);
enum err point_read_summary(struct bucket_call *c, const struct object_id *point, struct point_summary *out);

/* The result of points_find_topic(): the last restore points that had a topic with a given name. One name can
 * have belonged to several topics, one after the other. `newest` and `namesake` are indexes into the list of
 * points that was searched. */
struct topic_search {
    int newest;   /* the last point that has the newest topic of that name; -1 if none was found */
    int namesake; /* the last point that has the previous topic of that name; -1 if none was found */
    /* How many of the oldest restore points weren't searched, because no stored list of topic names covers
     * them. To search those points, the caller has to read their metadata snapshots. */
    int n_unknown;
};
/* Finds the last restore points that have a topic called `name`. It reads the lists of topic names that are
 * stored beside the points (in their receipts). That takes one request, and one more for every
 * DELETED_NAMES_MAX topics that were deleted. If the last point that had the topic no longer exists, the
 * result is the point before that one, which may lack the topic. */
enum err points_find_topic(struct bucket_call *c, const struct point_ids *points, struct slice name,
                           struct topic_search *out);
