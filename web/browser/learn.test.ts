import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { takes } from '../src/views/learn/scenes';
import { answers } from '../tests/claims';
import { accessibilityViolations, keep, openBrowser, openPage, program } from './page';
import { outOfReach, phone } from './phone';

// The recorded tours, opened from the files of `kvorum lab export`.

const folder = mkdtempSync(join(tmpdir(), 'kvorum-export-'));
const site = join(folder, 'my site #1');
const url = (route: string, directory = site) => `${pathToFileURL(join(directory, 'index.html')).href}#/${route}`;
let browser: Browser;

beforeAll(async () => {
  execFileSync(program(), ['lab', 'export', site]);
  browser = await openBrowser();
});

afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

afterAll(async () => {
  await browser?.close();
  rmSync(folder, { recursive: true, force: true });
});

test('the export is small, replaces an earlier one, and spares other files', () => {
  execFileSync(program(), ['lab', 'export', site]);
  expect(readdirSync(site).reduce((sum, name) => sum + statSync(join(site, name)).size, 0)).toBeLessThan(5_000_000);
  writeFileSync(join(folder, 'index.html'), 'mine');
  expect(() => execFileSync(program(), ['lab', 'export', folder], { stdio: 'pipe' })).toThrow('found another index.html');
});

test('a tour plays from disk, checks a prediction, survives a reload and ends with a summary', async () => {
  const { page, errors } = await openPage(browser, url(''));
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await page.getByRole('link', { name: /^A stale read/ }).waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.getByRole('link', { name: /^A stale read/ }).click();
  await page.getByRole('link', { name: 'Without safeguard' }).click();
  await page.getByText('Removed:').waitFor();
  await press('Write teal');
  await press('Next');
  await page.reload();
  await press('Cut n5 off and write plum');
  await press('Next');
  await press('Yes');
  await press('Read on n5');
  await page.getByText('n5 returned teal').waitFor();
  await page.getByText('You predicted that').waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.locator('.entry', { hasText: 'teal' }).first().click();
  await page.getByRole('dialog').getByText(/This write took .* The commit waited for/).waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.keyboard.press('Escape');
  await press('Finish');
  await page.getByText('Correct predictions: 1 of 1').waitFor();
  await page.getByRole('link', { name: 'All tours' }).click();
  await page.getByRole('link', { name: /^A stale read.*done$/ }).waitFor();
  expect(errors).toEqual([]);
});

test('on a phone the next step begins below the ring, and its title agrees with the picture', async () => {
  const { page } = await openPage(browser, url('learn/figure-8/3'), { ...phone, isPhone: true });
  const play = async () => {
    await page.locator('.tour .page .button.main').click();
    await page.getByRole('button', { name: 'Skip' }).or(page.locator('.tour .result')).evaluate((element: HTMLElement) => element.click());
    await page.locator('.tour .result').waitFor();
  };
  await play();
  expect(await page.locator('.stage-title').textContent()).toMatch(/^n1 leads in term.* 2 entries committed$/);
  expect(await page.locator('.upto').first().textContent()).toBe('?');
  expect(await page.locator('tr', { hasText: 'n1' }).locator('.entry.committed').count()).toBeGreaterThan(0);
  await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  await page.keyboard.press('ArrowRight');
  const heading = await page.getByRole('heading', { name: 'The other entry wins' }).boundingBox();
  const ring = await page.locator('.ring').boundingBox();
  expect(heading?.y).toBeGreaterThanOrEqual((ring?.y ?? NaN) + (ring?.height ?? NaN));
  await keep(page, 'learn-next-step');

  await page.goto(url('learn/double-vote-unsafe/3'));
  await page.getByRole('heading', { name: 'n4 asks for the same term' }).waitFor();
  await play();
  expect(await page.locator('.stage-title').textContent()).toMatch(/^n2 and n4 lead in term/);
});

test.each([
  ['kvorumTours = {"tour-election.jsonl.gz": "H4sIAAAA"};', 'The recording of this tour is damaged'],
  ['kvorumTours = {"tour-elec', 'kvorum-tours.js is missing or damaged'],
])('the damaged file %s gets a clear message', async (text, message) => {
  const damaged = join(folder, 'damaged');
  cpSync(site, damaged, { recursive: true });
  writeFileSync(join(damaged, 'kvorum-tours.js'), text);
  const { page } = await openPage(browser, url('learn/election/1', damaged));
  expect(await page.getByRole('alert').textContent()).toContain(message);
});

test.each(process.env.KVORUM_LONG ? [
  ['desktop', 'light'], ['desktop', 'dark'], ['phone', 'light'], ['phone', 'dark'],
] as const : [])('every recorded step can be played on a %s, %s', async (device, colorScheme) => {
  const { page, errors } = await openPage(browser, url(''), { colorScheme, ...(device === 'phone' && { ...phone, isPhone: true }) });
  for (const { id, tour } of takes) {
    const outcomes: boolean[] = [];
    for (const [at, step] of tour.steps.entries()) {
      await page.goto(url(`learn/${id}/${at + 1}`));
      await page.getByRole('heading', { name: step.title }).waitFor();
      if (step.button) await page.locator('.tour .page .button.main').click();
      await page.getByRole('button', { name: 'Skip' }).or(page.locator('.tour .result')).evaluate((element: HTMLElement) => element.click());
      await page.locator('.tour .result').waitFor();
      if (step.predict) outcomes.push(await page.locator('.predict .outcome').textContent() === 'Yes.');
      await keep(page, `learn-${device}-${colorScheme}-${id}-${at + 1}`);
    }
    expect(outcomes).toEqual(answers[id]);
    if (device === 'phone') expect.soft(await outOfReach(page), id).toEqual([]);
    else expect.soft(await accessibilityViolations(page), id).toEqual([]);
  }
  expect(errors).toEqual([]);
});
