/* Reads what `weir format` has written for a new cluster: the first feature levels, SCRAM users and voters.
 * All of that is ignored as soon as the metadata log has records.
 * Loop: a DISK loop, because the call blocks. */
#pragma once
#include "metadata/controller.h"
#include "quorum/formatted.h"

struct initial_state {
    struct initial_features features;
    struct initial_users users;
    struct formatted voters; /* the first voters, if no setting names them */
};

/* Reads the feature levels, SCRAM users and voters that `weir format` has written for a new cluster. `dir` is
 * metadata.log.dir. The users are allocated from the arena. After an error, `why` has a message for the
 * operator. */
enum err initial_state_read(struct io *io, const char *dir, struct arena *a, struct initial_state *out,
                            char *why, size_t why_size);
