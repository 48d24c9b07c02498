/* Writes the commands of a pipeline, and interprets their replies. Only pipeline.c uses this file. */
#ifndef RL_PIPELINE_IO_H
#define RL_PIPELINE_IO_H

#include "rl_pipeline.h"

/*
 * Queues all commands on the ready connection. Their replies are overdue at `until`. Returns false if there is no
 * memory.
 */
bool rl_pipeline_write(rl_pipeline *pipeline, int64_t moment, int64_t until);

/* Reads the replies that have arrived. Returns RL_READY when no more are needed. */
rl_progress rl_pipeline_read(rl_pipeline *pipeline);

/* Whether any request has that outcome. */
bool rl_pipeline_has(const rl_pipeline *pipeline, rl_request_outcome outcome);

#endif
