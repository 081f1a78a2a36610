/* Config providers (providers.c) for the settings of clients, so that a tool can take its password from a variable or a file.
 * Loop:   one that may read files.
 * Memory: from the arena. */
#pragma once
#include "base/text/properties.h"
#include "config/config.h"

/* Replaces the references in all values, and removes the settings config.providers*. What a provider has read loses its line end.
 * Returns NULL, or a message that shows nothing that a provider has read. */
const char *config_expand_client(const struct config_world *w, struct properties *settings, struct arena *a);
/* A secret that was written with `echo` or an editor has a line end, which is no part of it. */
struct slice config_without_line_end(struct slice secret);
