// hooks.py appends this to the theme's search worker, after `SYNONYMS` (synonyms.toml). The theme searches for each
// word as a prefix, which skips stop words and stemming: the "do" of a question would find Docker, and "tracked" would
// not find "tracking".
lunr.Index.prototype.search = function (query) {
  const [PREFIX_WEIGHT, TITLE_WEIGHT] = [0.3, 3];
  const stem = (word) => this.pipeline.runString(word)[0];
  const hitsOf = (word, options) => this.query((q) => q.term(word, options));
  const words = new Set(query.toLowerCase().split(" ").map((word) => word.replace(/^\+|\*$/g, "")));
  const sections = new Map();
  for (const word of [...words].filter(lunr.stopWordFilter)) {
    const byPrefix = hitsOf(word, { wildcard: lunr.Query.wildcard.TRAILING, usePipeline: false });
    const synonyms = Object.entries(SYNONYMS).filter(([, theirs]) => theirs.some((one) => stem(one) === stem(word)));
    const required = { presence: lunr.Query.presence.REQUIRED };
    const weighted = [
      [hitsOf(word), 1],
      [byPrefix, PREFIX_WEIGHT],
      ...synonyms.map(([ours]) => [hitsOf(ours.split(" ").filter(lunr.stopWordFilter), required), 1]),
    ];
    for (const [hits, weight] of weighted) {
      for (const { ref, score, matchData } of hits) {
        const section = sections.get(ref) ?? { ref, scores: new Map(), matchData: new lunr.MatchData() };
        const inTitle = Object.values(matchData.metadata).some((fields) => fields.title);
        const weighed = score * weight * (inTitle ? TITLE_WEIGHT : 1);
        section.scores.set(word, Math.max(weighed, section.scores.get(word) ?? 0));
        Object.assign(section.matchData.metadata, matchData.metadata);
        section.matchData.metadata[word] ??= {}; // or the theme would call the word missing
        sections.set(ref, section);
      }
    }
  }
  // Having more of the words counts for more than having one of them often.
  const total = (scores) => [...scores.values()].reduce((sum, score) => sum + score) * 4 ** scores.size;
  return [...sections.values()].map((section) => ({ ...section, score: total(section.scores) }));
};
