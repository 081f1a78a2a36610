/* What the metadata remembers of a deleted topic, so that the topic can be undeleted (decide/undelete.c).
 * Brokers keep the files of a deleted topic for as long as the image has its entry.
 *
 * Kafka has no such metadata. So an entry is stored in tagged fields of a NoOpRecord, which Kafka and weir
 * 0.4.0 skip, and leave out of their snapshots. A node that lacks an entry treats the topic as Kafka does.
 * The record's TopicId names the topic, and its other fields say what happens:
 *
 *     DeletedMs is 0     the entry is removed
 *     Records is set     the record has the whole entry, as in a snapshot
 *     otherwise          the entry gets the record's other fields. A new entry takes its Records from the
 *                        topic, which the next record of the batch removes
 *
 * Records has the metadata records that would create the topic as it last was: the topic, its partitions, its
 * settings and its tiers. Each record follows its length, which has four bytes and is big-endian.
 *
 * One more entry belongs to no topic, and is never removed. Its id has all bits set, and its Records are the
 * "table of lives": for each hash value of a name, the last life (proto/undelete_codes.h) that an undeletion has
 * begun under such a name, in two big-endian bytes. Only image_last_life() shows that entry.
 *
 * Always: the Records of a topic's entry begin with a TopicRecord. Nothing else in an entry is checked. */
#pragma once
#include "metadata/image.h"

struct image_deleted_topic {
    struct pval ref;
    struct uuid id;
    struct slice name, owner;
    int32_t n_partitions;
    int64_t deleted_ms; /* by the controller's wall clock */
    struct slice deleted_by;
    struct slice records;
    /* Once an undeletion has begun: the topic's new id, and the offset that the log of each partition has to
     * reach. */
    struct uuid undeleted_id;
    const int64_t *end_offsets;
    int32_t n_end_offsets;
};

/* Returns the entry of the deleted topic with this id, or NULL if the topic can't be undeleted. */
const struct image_deleted_topic *image_deleted_topic(const struct image *i, struct uuid id);
/* Like image_deleted_topic(), but finds the topic by the first bytes of its id. */
const struct image_deleted_topic *image_deleted_topic_by_prefix(const struct image *i, struct slice prefix);
/* Iterates over the deleted topics, in the order of their ids. */
struct image_deleted_topics {
    struct pmap_iter it;
};
struct image_deleted_topics image_deleted_topics_all(const struct image *i);
const struct image_deleted_topic *image_deleted_topics_next(struct image_deleted_topics *all);

/* Returns a life that is no lower than any that an undeletion has begun under this name, or 0. The name's
 * earlier topics may have been purged or renamed, but a client may still know their leader epochs. */
int32_t image_last_life(const struct image *i, struct slice name);
/* Returns the record that raises the name's last life to `life`. The record's data is in the arena. */
struct NoOpRecord last_life_record(const struct image *i, struct slice name, int32_t life, struct arena *a);

/* Decodes the first metadata record in *rest, which begins as an entry's `records`, and advances *rest.
 * Returns false at the end, and at a record that can't be decoded, which stays in *rest. */
bool deleted_topic_next_record(struct slice *rest, struct arena *a, struct meta_record *out);

/* Calls `visit` with the catalog of each tiered partition of all deleted topics, until it returns an error. */
typedef enum err (*deleted_catalog_fn)(void *arg, const struct image_deleted_topic *d, struct slice catalog);
enum err deleted_topics_visit_catalogs(const struct image *i, struct heap *h, deleted_catalog_fn visit,
                                       void *arg);

/* Returns true if the topic is being undeleted, and so is still closed to clients. *deleted_id is then the id
 * that the topic had before its deletion. */
bool topic_is_being_undeleted(const struct image *i, const struct image_topic *t, struct uuid *deleted_id);
/* Returns the topic that the deleted topic is becoming, or NULL if no undeletion is in progress. */
const struct image_topic *deleted_topic_successor(const struct image *i, const struct image_deleted_topic *d);
