/* What bucket.c shares with the two kinds of bucket: directory.c and s3.c. */
#pragma once
#include "bucket/store/bucket.h"

#define WAY_OUT_OF_FULL_BUCKET                                                                               \
    "give it more room, or delete a large topic and run `weir bucket free --topic NAME`"

/* The operations of one kind of bucket: S3, or a directory. An operation that fails must have set c->why.
 * Besides the errors in bucket.h, it may return E_FULL. The object names that it gets are already
 * validated. */
struct bucket_kind {
    const char *scheme;
    /* Opens the bucket. `location` is the bucket's URL without the scheme. */
    enum err (*open)(struct bucket_call *c, const struct config *settings, const char *location);
    void (*close)(struct bucket *b); /* is called even if open() has failed; may be NULL */
    enum err (*put)(struct bucket_call *c, const char *name, struct slice content);
    enum err (*get)(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to);
    enum err (*remove)(struct bucket_call *c, const char *name);
    /* Copies an object from another bucket of the same kind, without a download. It returns E_ACCESS if that
     * isn't possible, and the caller then passes the bytes through this process. May be NULL. */
    enum err (*copy)(struct bucket_call *c, const struct bucket *from, const char *name);
    /* Lists the objects whose names begin with `prefix`. If `prefix` is NULL, it lists the top-level folders
     * instead. */
    enum err (*list)(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg);
};
extern const struct bucket_kind BUCKET_DIRECTORY, BUCKET_S3;

enum bucket_direction { BUCKET_WRITING, BUCKET_READING, BUCKET_DIRECTIONS };

struct bucket {
    struct io *io;
    struct arena arena; /* is allocated from only during bucket_open() */
    const struct bucket_kind *kind;
    const char *url;
    const char *folder; /* either empty, or ends with a slash */
    union {
        const char *root; /* the path, if the bucket is a directory */
        struct s3 *s3;
    };
    struct bucket_patience patience; /* zeroed unless bucket_set_patience() was called */
    atomic_bool canceled;
    _Atomic uint64_t puts, gets, lists, removals, failures, bytes_written, bytes_read;
    struct bucket_failure {
        /* The times of the first and of the latest of the calls that have failed in a row; 0 if the last call
         * has succeeded. */
        int64_t since_ms, last_ms;
        char why[BUCKET_WHY_MAX];
    } failing[BUCKET_DIRECTIONS]; /* guarded by io_lock() */
};

bool bucket_name_is_valid(const char *name);
