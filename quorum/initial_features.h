/* Reads and writes `bootstrap.checkpoint`, which has the feature levels (such as metadata.version) and the
 * SCRAM users with which a new cluster begins. `weir format` writes the file beside meta.properties if there
 * are users, or if a level differs from its default. The file has the name that Kafka uses, and the format of
 * a metadata snapshot (metadata/snapshot.h). If a level is above those of Kafka 4.3, the name is
 * weir-bootstrap.checkpoint instead. The file is ignored as soon as the metadata log has records.
 * Loop: a DISK loop, because the calls block. */
#pragma once
#include "base/io.h"
#include "metadata/controller.h"

/* Writes bootstrap.checkpoint into `dir`, which is metadata.log.dir and must exist. */
enum err bootstrap_write(struct io *io, const char *dir, const struct initial_features *features,
                         const struct initial_users *users);
/* Reads bootstrap.checkpoint from `dir`. If there is no such file, `features` stays as it is. Returns
 * E_MALFORMED if the file is damaged or has an unsupported version. */
enum err bootstrap_read(struct io *io, const char *dir, struct arena *a, struct initial_features *features,
                        struct initial_users *users);
