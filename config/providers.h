/* Kafka's config providers (KIP-297), for the settings of clients. With them, a command-line tool can take
 * its password from an environment variable or a file, through a reference such as ${env:NAME}. The code is
 * in providers.c.
 *
 * Loop:   a loop or thread that may block on files.
 * Memory: results are allocated from the arena. */
#pragma once
#include "base/text/properties.h"
#include "config/config.h"

/* Replaces the references to config providers in all values of `settings`, and removes the settings
 * config.providers*. A trailing line end is stripped from what a provider has read. Returns NULL on success,
 * or else an error message. The message never contains anything that a provider has read. */
const char *config_expand_client(const struct config_world *w, struct properties *settings, struct arena *a);
/* Returns `secret` without its trailing line end. A secret that was written with `echo` or an editor has a
 * line end, which isn't part of the secret. */
struct slice config_without_line_end(struct slice secret);
