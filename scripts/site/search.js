// hooks.py appends this to the theme's search worker, after `SYNONYMS` (synonyms.toml). The theme searches
// for each word as a prefix, which skips stop words and stemming: the "do" of a question would find Docker,
// and "tracked" would not find "tracking".
lunr.Index.prototype.search = function (query) {
  const [PREFIX_WEIGHT, TITLE_WEIGHT] = [0.3, 3];
  // The theme multiplies the score of a page's introduction by this, even for a word in passing.
  const INTRODUCTION_BONUS = 2.5;
  const FILLERS = ["tidings", "use", "using", "way", "want", "need", "possible"];
  const sum = (numbers) => [...numbers].reduce((total, number) => total + number, 0);
  const stem = (word) => this.pipeline.runString(word)[0];
  const hitsOf = (word, options) => this.query((q) => q.term(word, options));
  const typed = query.toLowerCase().split(" ").map((word) => word.replace(/^\+|\*$/g, ""));
  const words = [...new Set(typed)].filter(lunr.stopWordFilter);
  const telling = words.filter((word) => !FILLERS.includes(word));
  const sectionCount = Object.keys(this.fieldVectors).length / this.fields.length;
  const rarities = new Map();
  const sections = new Map();
  for (const word of telling.length ? telling : words) {
    const exact = hitsOf(word);
    const mayBeUnfinished = word === typed.at(-1) || !exact.length;
    const asPrefix = { wildcard: lunr.Query.wildcard.TRAILING, usePipeline: false };
    const synonyms = Object.entries(SYNONYMS).filter(([, theirs]) =>
      theirs.some((one) => stem(one) === stem(word))
    );
    const required = { presence: lunr.Query.presence.REQUIRED };
    const weighted = [
      [exact, 1],
      [mayBeUnfinished ? hitsOf(word, asPrefix) : [], PREFIX_WEIGHT],
      ...synonyms.map(([ours]) => [hitsOf(ours.split(" ").filter(lunr.stopWordFilter), required), 1]),
    ];
    for (const [hits, weight] of weighted) {
      for (const { ref, score, matchData } of hits) {
        const section = sections.get(ref) ?? { ref, scores: new Map(), matchData: new lunr.MatchData() };
        const inTitle = Object.values(matchData.metadata).some((fields) => fields.title);
        const weighed = score * weight * (inTitle ? TITLE_WEIGHT : 1);
        section.inTitle ||= inTitle;
        section.scores.set(word, Math.max(weighed, section.scores.get(word) ?? 0));
        Object.assign(section.matchData.metadata, matchData.metadata);
        section.matchData.metadata[word] ??= {}; // or the theme would call the word missing
        sections.set(ref, section);
      }
    }
    const found = new Set(weighted.flatMap(([hits]) => hits.map((hit) => hit.ref)));
    rarities.set(word, Math.log(1 + sectionCount / (found.size + 1)));
  }
  return [...sections.values()].map(({ ref, scores, inTitle, matchData }) => {
    // Having more of the words counts for more than having one of them often, and rare words count most.
    const share = sum([...scores.keys()].map((word) => rarities.get(word))) / sum(rarities.values());
    const undeserved = ref.includes("#") || inTitle ? 1 : INTRODUCTION_BONUS;
    return { ref, matchData, score: sum(scores.values()) * share ** 2 / undeserved };
  });
};
