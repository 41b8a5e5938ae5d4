import { nameOf, piecesOf, type Key } from './bytes';

/** A key may have 65,535 bytes, and a list a hundred keys. */
const charactersShown = 256;

/** A key as text, never as markup; bytes and characters that cannot be seen stand as \x00 or \u200b, set off from the rest. */
export function KeyName({ name, isWhole = false }: { name: Key; isWhole?: boolean }) {
  return (
    <bdi class="key-name">
      {isWhole && name.length > charactersShown ? nameOf(name, Infinity)
        : piecesOf(name, charactersShown).map((piece, index) => piece.isEscape ? <i key={index}>{piece.text}</i> : piece.text)}
    </bdi>
  );
}
