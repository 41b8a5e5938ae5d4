import type { Locator, Page } from 'playwright-core';
import { until } from './page';

// What people do with a mouse and a keyboard, and what a network does to their requests.

/** The clicks of a double click at the control's place, whatever is there by the second one. */
export async function doubleClick(control: Locator, pause = 350): Promise<void> {
  await until('an enabled control', () => control.isEnabled()); // An earlier action may keep it busy.
  await control.hover();
  const { mouse } = control.page();
  for (const clickCount of [1, 2]) {
    if (clickCount === 2) await control.page().waitForTimeout(pause);
    await mouse.down({ clickCount });
    await mouse.up({ clickCount });
  }
}

/** Types wherever the focus is, slowly enough for the page to react after each letter. */
export function typeSlowly(page: Page, text: string): Promise<void> {
  return page.keyboard.type(text, { delay: 250 });
}

/** Answers the open confirmation. */
export async function answer(page: Page, name: string): Promise<void> {
  await page.getByRole('alertdialog').getByRole('button', { name, exact: true }).click();
}

/** Fails the matching requests until the returned function is called. */
export async function failRequests(page: Page, url: RegExp): Promise<() => Promise<void>> {
  await page.route(url, (route) => route.abort());
  return () => page.unroute(url);
}

/** The page's matching requests from now on. */
export function recordRequests(page: Page, method: string, url: RegExp): string[] {
  const sent: string[] = [];
  page.on('request', (request) => { if (request.method() === method && url.test(request.url())) sent.push(request.url()); });
  return sent;
}

/** Whether the browser would ask before a reload. */
export function asksBeforeReload(page: Page): Promise<boolean> {
  return page.evaluate(() => !window.dispatchEvent(new Event('beforeunload', { cancelable: true })));
}

export async function logIn(page: Page, name: string, password: string): Promise<void> {
  const form = page.locator('.login');
  await form.getByLabel('User name').fill(name);
  await form.getByLabel('Password').fill(password);
  await form.getByRole('button', { name: 'Log in' }).click();
}
