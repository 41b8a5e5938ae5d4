import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';

export interface Question {
  /** "Remove n2 from the cluster?" */
  title: string;
  /** The consequences. */
  text: ComponentChildren;
  /** The label of the button that agrees: "Remove". */
  yes: string;
  /** The label of the button that declines; "Cancel" by default. */
  no?: string;
}

/** What `Confirmation` shows. */
export const openQuestion = signal<(Question & { answer: (isYes: boolean) => void }) | null>(null);

/** Asks before an irreversible action. A newer question, a navigation or the end of the session declines it. */
export function confirmed(question: Question): Promise<boolean> {
  declineQuestion();
  return new Promise((resolve) => {
    openQuestion.value = {
      ...question,
      answer: (isYes) => {
        openQuestion.value = null;
        resolve(isYes);
      },
    };
  });
}

export function declineQuestion(): void {
  openQuestion.peek()?.answer(false);
}
