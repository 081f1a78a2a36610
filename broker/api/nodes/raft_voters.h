/* AddRaftVoter and RemoveRaftVoter, decided by the active controller. */
#pragma once
#include "metadata/controller.h"

/* Checks against the image; the quorum checks the rest. There is one function for each API. */
void decide_add_voter(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_remove_voter(const struct image *tip, const void *in, void *out, struct ctl_out *o);
