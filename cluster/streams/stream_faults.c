#include "cluster/streams/stream_faults.h"

bool stream_faults_lose_request(struct client_faults *faults, const struct stream_request_body *body)
{
    struct cursor steps = body->steps;
    bool is_open = body->stream.phase == STREAM_OPEN;
    struct step step;

    while (faults != NULL && body->stream.phase != STREAM_FAILED && steps_next(&steps, &step)) {
        bool writes = is_open ? step.kind == STEP_COMMIT : step.kind == STEP_WRITE || step.kind == STEP_CALL;

        if (writes && (step.options & STEP_DESCRIBES) == 0) {
            return client_faults_take(faults, CLIENT_LOSES_REQUEST);
        }
        is_open |= step.kind == STEP_BEGIN || step.kind == STEP_BEGIN_READONLY || step.kind == STEP_SAVEPOINT;
    }
    return false;
}

bool stream_faults_lose_response(struct client_faults *faults, const struct stream_request_body *body,
                                 const struct stream_answer *answer)
{
    struct cursor steps = body->steps, outcomes = answer->outcomes;
    struct outcome outcome;
    struct step step;

    while (faults != NULL && answer->error.code == Q_OK && steps_next(&steps, &step) &&
           outcome_next(&outcomes, &outcome)) {
        if (outcome.end == OUTCOME_DONE && outcome.autocommit && (step.options & STEP_DESCRIBES) == 0 &&
            (outcome.writes || step.kind == STEP_COMMIT || step.kind == STEP_RELEASE)) {
            return client_faults_take(faults, CLIENT_LOSES_RESPONSE);
        }
    }
    return false;
}
