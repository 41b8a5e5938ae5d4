import { readRecording } from '../../recording/file';
import { Recording } from '../../recording/recording';
import { scenesOf, type Scene, type Take } from './scenes';

export interface Loaded {
  take: Take;
  recording: Recording;
  scenes: Scene[];
}

/** Reads a compressed recording of a tour. Throws an error that can be shown as it is. */
export async function readTake(take: Take, gzip: Blob): Promise<Loaded> {
  const recording = new Recording();
  try {
    const text = await new Response(gzip.stream().pipeThrough(new DecompressionStream('gzip'))).blob()
      .catch(() => { throw new Error('It is truncated or fails its checksum.'); });
    const { problems } = await readRecording(text.stream(), (events) => recording.add(events));
    if (problems.length > 0) throw new Error('Some of its lines cannot be read.');
    return { take, recording, scenes: scenesOf(take, recording) };
  } catch (error) {
    throw new Error(`The recording of this tour is damaged. ${(error as Error).message}`, { cause: error });
  }
}
