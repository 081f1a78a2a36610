/* Reads and writes `bootstrap.checkpoint`: the feature levels (such as metadata.version) and the SCRAM users with which a
 * new cluster begins. `weir format` writes the file beside meta.properties if there are users, or if a level differs from
 * its default. The file has the name that Kafka uses, and the format of a metadata snapshot (metadata/snapshot.h). It is
 * ignored as soon as the metadata log has records. With levels above those of Kafka 4.3, its name is weir-bootstrap.checkpoint.
 * Loop: a DISK loop. */
#pragma once
#include "base/io.h"
#include "metadata/controller.h"

/* dir: metadata.log.dir, which exists. */
enum err bootstrap_write(struct io *io, const char *dir, const struct initial_features *features,
                         const struct initial_users *users);
/* Without the file, `features` stays as it is. E_MALFORMED: the file is damaged or has an unsupported version. */
enum err bootstrap_read(struct io *io, const char *dir, struct arena *a, struct initial_features *features,
                        struct initial_users *users);
