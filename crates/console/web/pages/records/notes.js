// The notes in which a search says what its result lacks.

/** The largest number of notes that outlast their response. A tail can get new ones without end. */
const KEPT_MAX = 5;

/** Collects the notes of a search's responses, and keeps each one for as long as it is true. */
export class SearchNotes {
  /** @type {Set<string>} */
  #kept = new Set();
  /** @type {string[]} */
  #latest = [];
  #hasMore = false;
  #lasts;

  /** @param {boolean} isLive Whether the search is a tail, which reads on when a transaction ends. */
  constructor(isLive) {
    this.#lasts = (/** @type {string} */ note) => (isLive ? isAboutGap(note) : !isAboutOutage(note));
  }

  /**
   * Takes the notes of the next response.
   * @param {string[]} notes
   */
  accept(notes) {
    this.#latest = notes.filter((note) => !this.#lasts(note));
    for (const note of notes.filter(this.#lasts)) {
      if (this.#kept.size < KEPT_MAX) this.#kept.add(note);
      else this.#hasMore ||= !this.#kept.has(note);
    }
  }

  /** Returns the notes that apply to the result so far. */
  list() {
    return [...this.#latest, ...this.#kept, ...(this.#hasMore ? ["Further records were left out."] : [])];
  }
}

/**
 * Returns whether a note is about partitions that one request could not read. The next request
 * tries them again.
 * @param {string} note
 */
function isAboutOutage(note) {
  return /^(Partition \d+|In all, \d+ partitions) cannot be read/.test(note);
}

/**
 * Returns whether a note is about records that the search has passed and will never return.
 * @param {string} note
 */
function isAboutGap(note) {
  return / of partition \d+ were (skipped|deleted)/.test(note);
}
