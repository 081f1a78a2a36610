/* Parses the list of voters that `storage format --initial-controllers` takes: ID@HOST:PORT:DIRECTORY_ID,
 * separated by commas. An IPv6 address needs brackets.
 * Loop: any. Memory: allocates nothing. */
#pragma once
#include "quorum/formatted.h"

enum { VOTER_LIST_WHY_MAX = 160 };
/* Parses the list. On an error, returns false and writes a message to `why`, in Kafka's words if Kafka has
 * the same check. */
bool voter_list_parse(const char *text, struct formatted *out, char why[VOTER_LIST_WHY_MAX]);
