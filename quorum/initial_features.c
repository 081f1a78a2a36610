#include "quorum/initial_features.h"
#include "base/whole_file.h"
#include "metadata/image_check.h"
#include "metadata/snapshot.h"
#include "metadata/topic_name.h"
#include "proto/records/UserScramCredentialRecord.h"

#define NAME "bootstrap.checkpoint"
enum { BYTES_MAX = 1 << 20 }; /* a larger file counts as damaged */

/* A node with a new disk writes the file even in an existing cluster, which may still go back to Kafka. Kafka
 * refuses to start if the file has a metadata.version that it doesn't know. So levels that Kafka 4.3 lacks go
 * into a file that Kafka doesn't read. */
#define OWN_NAME "weir-bootstrap.checkpoint"
enum { METADATA_VERSION_OF_KAFKA_4_3 = 30 };

static void free_image(struct image *i, struct free_list *g)
{
    image_unref(i, g);
    free_list_drain(g);
}

/* Sets a feature's level in the image. The level 0 needs no record. */
static void feature_add(struct image *i, struct free_list *g, const char *name, int16_t level)
{
    const struct meta_record r = {.type = RECORD_FEATURE,
                                  .feature = {.name = SLICE(name), .feature_level = level}};

    if (level > 0)
        image_replay(i, g, &r);
}

enum err bootstrap_write(struct io *io, const char *dir, const struct initial_features *features,
                         const struct initial_users *users)
{
    const bool is_too_new_for_kafka =
        features->metadata > METADATA_VERSION_OF_KAFKA_4_3 || features->weir > 0;
    struct snapshot_writer w;
    struct bytes out;
    struct free_list g;

    /* The file is a snapshot of an image that has only the features and the users. */
    free_list_init(&g, io_heap(io));
    struct image *image = image_new(&g);

    for (int i = 0; i < FEATURE_COUNT; i++)
        feature_add(image, &g, FEATURES[i].name, initial_level(features, &FEATURES[i]));
    each_value (user, *users)
        image_replay(image, &g, &(struct meta_record){.type = RECORD_SCRAM, .scram = user});
    image_seal(image);
    bytes_init(&out, io_heap(io));
    snapshot_start(&w, io_heap(io), image, NULL);
    while (snapshot_write_batch(&w, SNAPSHOT_BATCH_MAX, &out))
        ;
    snapshot_end(&w);
    free_image(image, &g);
    const enum err err =
        whole_file_replace(io, dir, is_too_new_for_kafka ? OWN_NAME : NAME, bytes_slice(&out));

    bytes_drop(&out);
    return err;
}

/* Copies the image's SCRAM users into the arena, so that they outlive the image. */
static void users_read(const struct image *image, struct arena *a, struct initial_users *out)
{
    struct image_scrams walk = image_scrams_all(image);
    const struct image_scram *s;
    int n = 0;

    while (image_scrams_next(&walk))
        n++;
    struct UserScramCredentialRecord *v = arena_array(a, *v, n);

    *out = (struct initial_users){.v = v};
    walk = image_scrams_all(image);
    while ((s = image_scrams_next(&walk)))
        v[out->n++] = (struct UserScramCredentialRecord){.name = arena_copy(a, s->scram.name),
                                                         .mechanism = s->scram.mechanism,
                                                         .iterations = s->scram.iterations,
                                                         .salt = arena_copy(a, s->scram.salt),
                                                         .stored_key = arena_copy(a, s->scram.stored_key),
                                                         .server_key = arena_copy(a, s->scram.server_key)};
}

/* Reads the feature levels and the users from a file's bytes. With `may_be_newer`, a metadata.version that
 * this release doesn't know is lowered to the newest one that it knows. */
static enum err read_image(struct slice in, bool may_be_newer, struct free_list *g, struct arena *a,
                           struct initial_features *features, struct initial_users *users)
{
    struct snapshot_reader r;
    struct image *image;
    enum err err = E_OK;

    snapshot_read_start(&r, g);
    while (in.len > 0) {
        size_t used;

        err = snapshot_read_batch(&r, in, &used);
        if (err)
            break;
        in = slice_of(in.p + used, in.len - used);
    }
    const enum err end_err = snapshot_read_end(&r, 0, 0, &image);

    if (end_err)
        return err ? err : end_err;
    for (int i = 0; i < FEATURE_COUNT; i++)
        initial_level_set(features, &FEATURES[i], image_feature(image, FEATURES[i].name));
    if (may_be_newer && features->metadata > METADATA_VERSION) /* a later version has formatted this disk */
        features->metadata = METADATA_VERSION;
    users_read(image, a, users);
    free_image(image, g);
    return err;
}

/* Reads the levels and the users from the file of the first voters (formatted.h). Kafka 4.4 puts them there,
 * and writes no bootstrap.checkpoint. Damage is ignored here, because formatted_read() reports it. */
static enum err read_from_voters_file(struct io *io, const char *dir, struct free_list *g, struct arena *a,
                                      struct initial_features *features, struct initial_users *users)
{
    char *path = path_join(io_heap(io), dir, METADATA_TOPIC "-0/00000000000000000000-0000000000.checkpoint");
    struct initial_features found;
    struct bytes in;

    bytes_init(&in, io_heap(io));
    const enum err err = whole_file_read(io, path, BYTES_MAX, &in);

    if (!err && !read_image(bytes_slice(&in), true, g, a, &found, users) &&
        found.metadata >= METADATA_VERSION_MIN)
        *features = found;
    bytes_drop(&in);
    heap_free(io_heap(io), path);
    return err == E_NOENT ? E_OK : err;
}

enum err bootstrap_read(struct io *io, const char *dir, struct arena *a, struct initial_features *features,
                        struct initial_users *users)
{
    char *path = path_join(io_heap(io), dir, NAME);
    char *own_path = path_join(io_heap(io), dir, OWN_NAME);
    struct bytes in;
    struct free_list g;

    *users = (struct initial_users){0};
    free_list_init(&g, io_heap(io));
    bytes_init(&in, io_heap(io));
    /* Of three files, the first that exists counts: weir's own, Kafka's, and the file of the first voters. */
    enum err err = whole_file_read(io, own_path, BYTES_MAX, &in);
    const bool is_own = err != E_NOENT;

    if (!is_own)
        err = whole_file_read(io, path, BYTES_MAX, &in);
    if (err == E_NOENT) {
        err = read_from_voters_file(io, dir, &g, a, features, users);
    } else if (!err) {
        err = read_image(bytes_slice(&in), is_own, &g, a, features, users);
        if (err || features->metadata < METADATA_VERSION_MIN || features->metadata > METADATA_VERSION)
            err = E_MALFORMED;
    }
    bytes_drop(&in);
    heap_free(io_heap(io), own_path);
    heap_free(io_heap(io), path);
    return err;
}
