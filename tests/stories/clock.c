/* A library that shifts the clocks of a process. The dynamic linker loads it (LD_PRELOAD), and clock.py drives it.
 *
 * All processes map the file that SHIFTED_CLOCK_FILE names, so they see a jump at the same moment, and reading the
 * time costs no system call.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL
/* The function of the C library that this library hides. */
#define REAL(name) ({ static typeof(name) *real; real ?: (real = dlsym(RTLD_NEXT, #name)); })

/* Times are in nanoseconds. Each clock is the real monotonic time plus `shift`, and a date also has `epoch` added.
 * `held_since` is 0, or the real time from which the clocks run `slowness` times slower. */
static const volatile struct { int64_t epoch, shift, held_since, slowness; } *shared;

static void wake(int number) {}

__attribute__((constructor)) static void map_file(void) {
  int file = open(getenv("SHIFTED_CLOCK_FILE"), O_RDONLY);
  void *memory = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) abort();
  close(file);
  shared = memory;
  /* This signal interrupts the sleep of an event loop, which then looks at its timers again. */
  sigaction(SIGURG, &(struct sigaction){.sa_handler = wake, .sa_flags = SA_RESTART}, NULL);
}

static struct timespec plus(struct timespec at, __int128 nanoseconds) {
  __int128 sum = (__int128)at.tv_sec * SECOND + at.tv_nsec + nanoseconds;
  return sum < 0 ? (struct timespec){0} : (struct timespec){sum / SECOND, sum % SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  /* Valkey's allocator reads the clock before this library has started, and `dlsym` would need that allocator. */
  if (!shared) return syscall(SYS_clock_gettime, clock, now);
  int is_date = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  if (!is_date && clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_COARSE) return REAL(clock_gettime)(clock, now);
  REAL(clock_gettime)(CLOCK_MONOTONIC, now);
  int64_t at = now->tv_sec * SECOND + now->tv_nsec, since = shared->held_since;
  if (since && at > since) at = since + (at - since) / shared->slowness;
  at += shared->shift + (is_date ? shared->epoch : 0);
  *now = (struct timespec){at / SECOND, at % SECOND};
  return 0;
}

int gettimeofday(struct timeval *now, void *zone) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  TIMESPEC_TO_TIMEVAL(now, &exact);
  return 0;
}

time_t time(time_t *now) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  return now ? *now = exact.tv_sec : exact.tv_sec;
}

/* The kernel keeps the real time, so the next three functions give it this deadline. */
static struct timespec in_real_time(clockid_t clock, const struct timespec *until) {
  struct timespec ours, theirs;
  clock_gettime(clock, &ours);
  REAL(clock_gettime)(clock, &theirs);
  return plus(*until, (theirs.tv_sec - ours.tv_sec) * SECOND + theirs.tv_nsec - ours.tv_nsec);
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *until, struct timespec *left) {
  struct timespec deadline = flags & TIMER_ABSTIME ? in_real_time(clock, until) : *until;
  return REAL(clock_nanosleep)(clock, flags, &deadline, left);
}

int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *until) {
  struct timespec deadline = in_real_time(clock, until);
  return REAL(sem_clockwait)(semaphore, clock, &deadline);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
  /* A condition does not reveal its clock. Only a date is later than the year 2001. */
  clockid_t clock = until->tv_sec > 1000000000 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
  struct timespec deadline = in_real_time(clock, until);
  return pthread_cond_clockwait(condition, mutex, clock, &deadline);
}

/* While the clock is held, timers do not wake an event loop. PostgreSQL and Valkey use another function. */
int epoll_pwait(int poll, struct epoll_event *events, int most, int timeout, const sigset_t *signals) {
  int ready = REAL(epoll_pwait)(poll, events, most, timeout && shared->held_since ? -1 : timeout, signals);
  /* A signal ends the wait. libuv would compute the rest of it, which overflows after a jump of 25 days. */
  return ready < 0 && errno == EINTR && timeout > 0 ? 0 : ready;
}
