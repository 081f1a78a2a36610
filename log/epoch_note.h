/* No CRC covers the leader epoch of a batch, but elections rank logs by it. Until a manifest has a new epoch, this note confirms it.
 *
 * <partition>/weir-epoch-note   version 2 (0); of the first batch of the newest epoch: leader epoch 4, offset 8, CRC 4. Big-endian.
 *
 * 1. A note counts only for a batch that it matches. So one that is stale, torn or missing is harmless, and errors are ignored.
 * 2. It isn't synced, so it lasts as well as the batch does. With log.durable the batch's sync writes the manifest instead.
 *
 * Loop: the log's. epoch_note_confirms() waits for the disk. */
#pragma once
#include "log/log.h"

#define EPOCH_NOTE_FILE "weir-epoch-note"

void epoch_note_write(struct log *log, const struct batch_view *first);
bool epoch_note_confirms(const struct log *log, const struct batch_view *first);
