// 16 × 16, drawn with lines of 1.5. Add one here when a view needs it.
const paths = {
  close: 'M4 4l8 8M12 4l-8 8',
  play: 'M5 3.5v9l7.5-4.5z',
  pause: 'M5.5 3.5v9M10.5 3.5v9',
  back: 'M10 3.5L5.5 8l4.5 4.5',
  forward: 'M6 3.5L10.5 8 6 12.5',
  start: 'M4 3.5v9M12 3.5L7 8l5 4.5',
  end: 'M12 3.5v9M4 3.5L9 8l-5 4.5',
  down: 'M3.5 6L8 10.5 12.5 6',
  now: 'M3.5 3.5L8 8l-4.5 4.5M8.5 3.5L13 8l-4.5 4.5',
  plus: 'M8 3.5v9M3.5 8h9',
  save: 'M8 2.5v7M5 7l3 3 3-3M3 13h10',
  open: 'M8 10V3M5 5.5l3-3 3 3M3 13h10',
  sun: 'M8 5a3 3 0 100 6 3 3 0 000-6M8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7',
  moon: 'M13 9.5A5.5 5.5 0 116.5 3 4.5 4.5 0 0013 9.5z',
  screen: 'M2.5 3.5h11v7h-11zM6 13.5h4',
  book: 'M8 4.5C7 3.3 4.5 3 2 3v9c2.5 0 5 .3 6 1.5 1-1.2 3.5-1.5 6-1.5V3c-2.5 0-5 .3-6 1.5v9',
  keyboard: 'M1.5 4.5h13v7h-13zM4 7h.01M6.5 7h.01M9 7h.01M11.5 7h.01M5 9.3h6',
  clusters: 'M8 2.2a1.6 1.6 0 100 3.2 1.6 1.6 0 000-3.2M3.6 10a1.6 1.6 0 100 3.2 1.6 1.6 0 000-3.2M12.4 10a1.6 1.6 0 100 3.2 1.6 1.6 0 000-3.2M7 5.2L4.4 10M9 5.2L11.6 10M5.3 11.6h5.4',
  undo: 'M5.5 3L2.5 6l3 3M3 6h6a3.5 3.5 0 010 7H6',
  warning: 'M8 2.5l6 10.5H2zM8 6.5v3M8 11.3v.01',
  info: 'M8 2a6 6 0 100 12A6 6 0 008 2M8 7.5V11M8 5v.01',
  check: 'M3 8.5l3.5 3.5L13 4.5',
  search: 'M7 2.5a4.5 4.5 0 100 9 4.5 4.5 0 000-9M10.5 10.5l3 3',
  trash: 'M3 4.5h10M6 4.5V3h4v1.5M4.5 4.5l.5 8.5h6l.5-8.5',
  folder: 'M2 4.5v8h12V6H7.5L6 4.5z',
  key: 'M4 2.5h5.5L12.5 5.5v8H4zM9 2.5V6h3.5',
  clock: 'M8 2.5a5.5 5.5 0 100 11 5.5 5.5 0 000-11M8 5v3.2l2 1.3',
  refresh: 'M13 8a5 5 0 11-1.6-3.7M13 2.5V5h-2.5',
  eye: 'M1.5 8S4 3.8 8 3.8 14.5 8 14.5 8 12 12.2 8 12.2 1.5 8 1.5 8M8 6.2a1.8 1.8 0 100 3.6 1.8 1.8 0 000-3.6',
  edit: 'M10.5 3l2.5 2.5L6 12.5l-3 .5.5-3z',
  leave: 'M6.5 2.5H3v11h3.5M7 8h7M11.5 5.5L14 8l-2.5 2.5',
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true" fill={name === 'play' ? 'currentColor' : 'none'} stroke="currentColor" stroke-width="1.5" stroke-linecap="round" stroke-linejoin="round">
      <path d={paths[name]} />
    </svg>
  );
}
