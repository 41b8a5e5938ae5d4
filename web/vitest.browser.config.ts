import { defineConfig } from 'vitest/config';

// The dashboard of a real cluster in a real browser: `npm run browser`; `npm run pictures` makes those of the documents,
// `npm run cost` measures. `npm run recordings` needs no browser.
const scripts: Record<string, string> = { pictures: 'browser/pictures.ts', cost: 'browser/cost.ts', recordings: 'recorder/record.ts' };

export default defineConfig(({ mode }) => ({
  test: {
    include: [scripts[mode] ?? 'browser/**/*.test.ts'],
    testTimeout: 300_000, hookTimeout: 300_000, fileParallelism: false,
  },
}));
