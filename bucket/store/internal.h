/* What bucket.c shares with the two kinds of bucket: directory.c and s3.c. */
#pragma once
#include "bucket/store/bucket.h"

#define WAY_OUT_OF_FULL_BUCKET                                                                               \
    "give it more room, or delete a large topic and run `weir bucket free --topic NAME`"

/* An operation that fails has set c->why. It may also return E_FULL. Names are valid. */
struct bucket_kind {
    const char *scheme;
    /* location: the URL without its scheme. */
    enum err (*open)(struct bucket_call *c, const struct config *settings, const char *location);
    void (*close)(struct bucket *b); /* also if open() has failed; may be NULL */
    enum err (*put)(struct bucket_call *c, const char *name, struct slice content);
    enum err (*get)(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to);
    enum err (*remove)(struct bucket_call *c, const char *name);
    /* From a bucket of the same kind. E_ACCESS: the bytes have to pass through this process. May be NULL. */
    enum err (*copy)(struct bucket_call *c, const struct bucket *from, const char *name);
    /* A NULL prefix asks for the folders. */
    enum err (*list)(struct bucket_call *c, const char *prefix, bucket_list_fn each, void *arg);
};
extern const struct bucket_kind BUCKET_DIRECTORY, BUCKET_S3;

enum bucket_direction { BUCKET_WRITING, BUCKET_READING, BUCKET_DIRECTIONS };

struct bucket {
    struct io *io;
    struct arena arena; /* grows only while the bucket is opened */
    const struct bucket_kind *kind;
    const char *url;
    const char *folder; /* empty, or it ends with a slash */
    union {
        const char *root; /* of a directory */
        struct s3 *s3;
    };
    struct bucket_patience patience; /* zero: there is none */
    atomic_bool canceled;
    _Atomic uint64_t puts, gets, lists, removals, failures, bytes_written, bytes_read;
    struct bucket_failure {
        int64_t since_ms, last_ms; /* 0: the last call has succeeded */
        char why[BUCKET_WHY_MAX];
    } failing[BUCKET_DIRECTIONS]; /* under io_lock() */
};

bool bucket_name_is_valid(const char *name);
