/* Reads the batch headers of a range that log_read() has just returned (read.c). */
#pragma once
#include "log/log.h"

/* `at` is the batch's position in the file, and head->p is NULL. Returns false to stop. It must not use any log. */
typedef bool (*log_header_fn)(void *arg, const struct batch_view *head, int64_t at);
/* Calls `each` for the batches that lie wholly in the range. It checks the CRC of those that have at most COLD_SCAN_MAX bytes.
 * Errors: as for log_read(), with the range of E_COLD in *cold. */
enum err log_read_headers(struct log *log, const struct log_range *range, log_header_fn each, void *arg,
                          struct log_range *cold);
