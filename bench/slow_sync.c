// A library for LD_PRELOAD: each sync of a file begins SYNC_DELAY_US microseconds later, as on a network disk.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned delay_us;

__attribute__((constructor)) static void read_delay(void) {
    const char *text = getenv("SYNC_DELAY_US");
    delay_us = text ? (unsigned)atoi(text) : 0;
}

static int delayed(long call, int file) {
    if (delay_us) usleep(delay_us);
    return (int)syscall(call, file);
}

int fsync(int file) { return delayed(SYS_fsync, file); }
int fdatasync(int file) { return delayed(SYS_fdatasync, file); }
