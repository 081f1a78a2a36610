/* A model of a disk under a page cache. It has two trees: the live one, which the node sees, and the durable one, which survives a power
 * failure. They differ by the writes, resizes and directory changes that aren't synced yet.
 * It uses no clock and no io.h; the caller provides the random numbers. One thread. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

struct rng {
    uint64_t state;
};
uint64_t rng_next(struct rng *c);
uint64_t rng_below(struct rng *c, uint64_t n);
bool rng_chance(struct rng *c, uint32_t ppm);

enum { DISK_PAGE = 4096, DISK_SECTOR = 512 };
/* PAGE_EVICTED is cold only for file_peek(). A sender may rely on a page that was just written, and a real sendfile() would read it again. */
enum page_state { PAGE_COLD, PAGE_WRITTEN, PAGE_EVICTED, PAGE_WARM };

struct disk;
struct inode;
struct disk *disk_new(void);
void disk_drop(struct disk *d);

/* Paths are normalised: empty and "." components are dropped, and relative paths start at the root. */
struct inode *disk_find(struct disk *d, const char *path); /* NULL: no such file */
enum err disk_create(struct disk *d, const char *path, bool is_dir, struct inode **out); /* NOENT EXISTS */
enum err disk_move(struct disk *d, const char *from, const char *to);
/* Removes a tree, children first, but at most `names` entries. */
enum err disk_remove(struct disk *d, const char *path, int64_t names);
int64_t disk_names(struct disk *d,
                   const char *path); /* entries in the tree, including path; 0: no such file */
void disk_sync_dir(struct disk *d, struct inode *dir);
/* Calls visit() for all live entries below path, depth first, in name order. */
void disk_walk(struct disk *d, const char *path,
               void (*visit)(void *arg, const char *path, struct inode *ino), void *arg);

bool inode_is_dir(const struct inode *ino);
int inode_names(const struct inode *dir);
const char *inode_name(const struct inode *dir, int i, struct inode **out); /* in name order */
int64_t inode_size(const struct inode *ino);
/* Like lseek() with SEEK_DATA. If no data follows `at`, the result is at least the file's size. */
int64_t inode_skip_hole(const struct inode *ino, int64_t at);
size_t inode_read(const struct inode *ino, int64_t at, void *to, size_t len); /* short at the end */
size_t inode_write(struct disk *d, struct inode *ino, int64_t at,
                   struct slice bytes); /* short: the disk is full */
void inode_resize(struct disk *d, struct inode *ino, int64_t size);
enum page_state inode_page(const struct inode *ino, int64_t at); /* WARM past the end */
void inode_page_set(struct inode *ino, int64_t at, size_t len, enum page_state st);
/* The disk can't read the pages of this range until one of them is written. Replaces an earlier range. */
void inode_spoil(struct inode *ino, int64_t at, size_t len);
bool inode_is_spoiled(const struct inode *ino, int64_t at, size_t len);
void inode_flip(struct inode *ino, int64_t at, uint8_t bits); /* flips the bits in the durable copy too */

bool inode_is_synced(const struct inode *ino);
uint64_t inode_mark(const struct inode *ino);             /* what a sync that begins now must cover */
void inode_sync(struct inode *ino, uint64_t mark);        /* makes the changes up to the mark durable */
void inode_write_back(struct inode *ino, struct rng *c);  /* makes some of the oldest changes durable */
void inode_sync_failed(struct inode *ino, struct rng *c); /* makes some changes durable and drops the rest */
/* The same. The kernel tells no later handle of it, so inode_has_lost_pages() is true only until the process ends. */
void inode_write_back_failed(struct inode *ino, struct rng *c);
bool inode_has_lost_pages(const struct inode *ino);
void disk_forget_lost_pages(struct disk *d);

/* For a disk with a rate: the file's latest write. The bytes before it are on the disk. */
struct transfer {
    int64_t begin, end, done_at;
};
struct transfer *inode_transfer(struct inode *ino);

/* File handles. inode_failed() is true from a failed sync until the last handle closes. */
void inode_open(struct inode *ino);
void inode_close(struct inode *ino);
bool inode_failed(const struct inode *ino);
bool inode_locked(const struct inode *ino);
void inode_lock(struct inode *ino, bool on);

void disk_limit(struct disk *d, int64_t bytes);                 /* -1: none */
void disk_share(struct disk *d, int64_t size, int64_t foreign); /* sim_disk_share() */
int64_t disk_used(struct disk *d);                              /* by its own files; at most its limit */
void disk_space(struct disk *d, int64_t *bytes_free, int64_t *bytes);
/* Simulates a power failure: each unsynced write is kept, lost or torn at sectors, and each directory change is kept or lost. No file
 * may be open. */
void disk_power(struct disk *d, struct rng *c);
