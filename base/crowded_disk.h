/* The balancer relieves a disk until it is this full. It must see the space that a move has freed, or it would move more and more. So on
 * a fuller disk, a deleted log doesn't wait for file.delete.delay.ms. */
#pragma once

enum { CROWDED_DISK_PERCENT = 80 };
