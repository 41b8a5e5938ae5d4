import type { RecordedEvent } from '../../recording/format';

/** Votes that are further apart than this do not belong to one election. */
const electionGap = 40;

/** The election that begins between two times, with a little before and after it. A failed pre-vote counts only on request. */
export function electionIn(events: readonly RecordedEvent[], from: number, to: number, withPreVotes = false): [number, number] | null {
  let start = 0;
  let end = 0;
  let counts = withPreVotes;
  const candidates = new Set<string>();
  for (const event of events) {
    const isCandidate = event.k === 'state' && (event.role === 'candidate' || event.role === 'pre-candidate');
    if (isCandidate) candidates.add(event.n);
    // A leader that stays tells of itself, too: only one that was a candidate ends the election.
    const isElected = event.k === 'state' && event.role === 'leader' && candidates.has(event.n);
    const isVote = event.k === 'message' && (event.m === 'RequestVote' || event.m === 'VoteReply');
    if (!isVote && !isCandidate && !isElected) continue;
    if (!start) {
      if (event.t <= from || event.t > to) return null;
      start = event.t;
    } else if (event.t - end > electionGap) {
      break;
    }
    end = event.t;
    counts ||= isCandidate && event.role === 'candidate';
    if (isElected) break;
  }
  const span = end - start;
  return counts && start && span > 0 ? [start - span * 0.1, end + span * 0.25] : null;
}
