/* A disk counts as crowded if it is fuller than this percentage. The balancer moves replicas away from an
 * overfull disk until the disk is no longer crowded. The balancer must see at once the space that a move has
 * freed, or it would move more and more replicas. So on a crowded disk, a deleted log is removed without
 * waiting for file.delete.delay.ms. */
#pragma once

enum { CROWDED_DISK_PERCENT = 80 };
