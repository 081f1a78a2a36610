/* Kafka's feature levels: the names and numbers of metadata versions, and the default feature levels of each.
 * Loop: any. Memory: constants. */
#pragma once
#include "base/mem.h"

enum { FEATURES_FIRST = 7, FEATURES_LAST = 33, FEATURES_N = 6 };

/* The names of the features other than metadata.version, in the order in which Kafka's tool prints them. */
extern const char *const features_names[FEATURES_N];

/* Returns the level of a metadata version such as "4.3-IV0", or of the last one of a release such as "4.3". -1: no such version. */
int features_find_metadata_version(const char *text);
const char *features_version_name(int level);
int features_default_level(int feature, int metadata_version); /* the default level for that version */
int features_max_level(int feature);
