/** What flies between the nodes: the shapes that paint.ts draws. */
export function MessageLegend() {
  return (
    <ul class="plain message-legend small" aria-label="Messages">
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><circle r="5" class="entries" /></svg>new entries</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><circle r="2.5" class="entries" /></svg>heartbeat</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><circle r="3" class="reply" /></svg>response</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><path d="M0-6L6 0 0 6-6 0Z" class="vote" /></svg>vote request</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><path d="M0-6L6 0 0 6-6 0Z" class="granted" /></svg>vote granted</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><path d="M-4-4L4 4M4-4L-4 4" class="refused" /></svg>rejection</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><path d="M-7-7h14v3h-14zM-7-2h14v3h-14zM-7 3h14v3h-14z" class="entries" /></svg>snapshot</li>
      <li><svg aria-hidden="true" viewBox="-8 -8 16 16"><path d="M0-6A6 6 0 1 1-6 0" class="clock" /></svg>election timer</li>
    </ul>
  );
}
