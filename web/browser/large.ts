import type { Locator } from 'playwright-core';

/** The largest value. A short run takes a fifth, which still exceeds every size at which the view changes its behaviour. */
const bytesMax = process.env.KVORUM_LONG || import.meta.env.MODE === 'cost' ? 1_572_864 : 314_572;

/** Large values, in the shapes that are hardest to show. */
export const largeValues: [name: string, valueOf: (version: number) => Buffer<ArrayBuffer>][] = [
  ['bytes', (version) => Buffer.from(Uint8Array.from({ length: bytesMax }, (_, index) => (index * (index >> 8) + 31 * version) & 255))],
  ['one long line', (version) => Buffer.from(`{"a":"${`${version}`.repeat(bytesMax - 8)}"}`)],
  ['a list of long items', (version) => Buffer.from(JSON.stringify(Array.from({ length: 2 }, () => `${version}`.repeat(bytesMax / 2 - 8))))],
  ['a list of many items', (version) => Buffer.from(`[${'"a",'.repeat(bytesMax / 4 - 2)}"${version}"]`)],
  ['deep nesting', (version) => Buffer.from(`${'['.repeat(bytesMax / 2 - 1)}${version}${']'.repeat(bytesMax / 2 - 1)}`)],
];

/** Reads a large value in full, looks at its last change and replaces it, calling `afterStep` for each thing shown. */
export async function useLargeValue(panel: Locator, next: Buffer, afterStep: () => Promise<void> = async () => {}): Promise<void> {
  await panel.locator('.value').waitFor();
  await afterStep();
  const note = panel.locator('.cut-note'); // A search by text would scan the whole value.
  for (const more of await note.getByRole('button', { name: 'Show more' }).all()) {
    await more.click();
    await panel.locator('.items li').nth(1199).waitFor();
    await afterStep();
  }
  await panel.getByRole('tab', { name: /^(JSON|Hex)$/ }).first().click();
  await note.getByRole('button', { name: 'Show all' }).click();
  await note.waitFor({ state: 'detached' });
  await afterStep();
  await panel.getByRole('tab', { name: 'History' }).click();
  await panel.locator('.diff').waitFor();
  await afterStep();
  await panel.getByRole('button', { name: 'Edit' }).click();
  await panel.getByText('This value is large').waitFor();
  await panel.locator('input[type=file]').setInputFiles({ name: 'value', mimeType: 'application/octet-stream', buffer: next });
  await panel.getByRole('button', { name: 'Save' }).click();
  await panel.getByText('version 3').first().waitFor();
  await afterStep();
}
