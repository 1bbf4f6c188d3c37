/* job_times: SQL about the jobs that run at times of the day (storage/stores/job.sql), for code that reads
 * their table without a call. j is a row of stored_jobs, and t one of stored_job_times. */
#ifndef QUORATE_STORES_JOB_TIMES_H
#define QUORATE_STORES_JOB_TIMES_H

/* The interval that such a job has in stored_jobs. job.set refuses an interval this long. */
#define JOB_TIMES_EVERY "'99999d'"
#define JOB_TIMES_JOIN  "t.name = j.name AND j.every = " JOB_TIMES_EVERY

/* When the job is due. A time that is later than the first one after tomorrow comes from a wrong clock. */
#define JOB_TIMES_DUE "iif(t.next_at > next_time(ifnull(t.at, t.cron), now_ms() + ms('1d')), 0, t.next_at)"

#endif
