import { readFileSync } from 'node:fs';
import type { Plugin } from 'vite';
import { defineConfig } from 'vitest/config';
import { madeUpCluster } from './dev/server.ts';

// `npm run dev` plays with a made-up cluster; with KVORUM_URL it shows a real one, say KVORUM_URL=http://127.0.0.1:2379.
const node = process.env.KVORUM_URL;

/** The licences of what is in the bundle, as these ask for: a file beside it. */
function licences(): Plugin {
  return {
    name: 'licences',
    apply: 'build',
    generateBundle(_, bundle) {
      const packages = new Set<string>();
      for (const file of Object.values(bundle)) {
        for (const id of file.type === 'chunk' ? file.moduleIds : []) {
          const name = /node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(id)?.[1];
          if (name) packages.add(name);
        }
      }
      const texts = [...packages].sort().map((name) => `${name}\n\n${readFileSync(`node_modules/${name}/LICENSE`, 'utf8').trim()}\n`);
      this.emitFile({ type: 'asset', fileName: 'licences.txt', source: texts.join('\n---\n\n') });
    },
  };
}

export default defineConfig({
  // The page stands at the root of a node or under a prefix: all links are relative.
  base: './',
  plugins: [licences(), ...(node ? [] : [madeUpCluster()])],
  // The lab listens to pages of the node's own only.
  server: node ? { proxy: { '^/(dashboard|lab|v1|v3|keys|status|health)': { target: node, changeOrigin: true, headers: { Origin: node } } } } : {},
  // A busy machine is no failure.
  test: { include: ['tests/**/*.test.ts'], testTimeout: 60_000 },
  build: {
    outDir: '../src/Kvorum.Server.Hosting/Dashboard/Assets',
    emptyOutDir: true,
    target: 'es2022',
    modulePreload: false,
    assetsInlineLimit: 0,
    cssCodeSplit: false,
    reportCompressedSize: false,
    rolldownOptions: {
      output: {
        // One file of each kind under a fixed name: the bundle is checked in, and its history stays readable.
        codeSplitting: false,
        format: 'iife',
        entryFileNames: 'app.js',
        assetFileNames: 'app[extname]',
      },
    },
  },
});
