// hooks.py appends this to the theme's search worker, after `SYNONYMS` and `KEYWORDS`. It replaces the
// ranking. The theme searches for each word as a prefix, which skips stop words and stemming: the "do" of a
// question would find Docker, and "tracked" would not find "tracking".
const WEIGHT = {
  synonym: 0.4,
  completion: 0.3,
  partOfPhrase: 0.6,
  pageTitle: 0.9,
  text: 0.4,
  introduction: 1.2,
};
const MAX_COMPLETIONS = 20;
const FILLERS = [
  "tidings",
  "use",
  "using",
  "way",
  "want",
  "need",
  "possible",
  "happens",
  "goes",
  "avoid",
  "vs",
];
const SET_UP = 0;

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const stem = (word) => lunr.stemmer(new lunr.Token(word)).toString();
const stemsOf = (text) => wordsOf(text).map(stem);

/** The words of a question, a heading or a keyword that say what it is about. */
function wordsOf(text) {
  const plain = text.toLowerCase().replace(/\w+n['’]t\b/g, "not").replace(/['’]s\b|<[^>]*>|[*+]/g, "");
  const words = [...new Set(plain.split(/[\s\-,:;?()]+|\.(?!\d)/))];
  const withoutStopWords = words.filter((word) => word === "not" || lunr.stopWordFilter(word));
  const withoutFillers = withoutStopWords.filter((word) => !FILLERS.includes(word));
  return withoutFillers.length ? withoutFillers : withoutStopWords;
}

let sections = [];
addEventListener("message", ({ data: { type, data } }) => {
  if (type !== SET_UP) return;
  const titles = new Map(data.docs.map(({ location, title }) => [location, title]));
  sections = data.docs.map(({ location, title, boost }) => ({
    location,
    boost,
    phrases: [title, ...KEYWORDS[location] ?? []].map(stemsOf),
    pageTitle: stemsOf(titles.get(location.split("#")[0]) ?? ""),
  }));
});

lunr.Index.prototype.search = function (query) {
  const typed = wordsOf(query);
  const words = typed.map((word) => interpret(this, word, word === typed.at(-1)));
  const askedStems = new Set(words.flatMap((word) => word.stems));
  const wordsOfTheme = query.toLowerCase().replace(/[*+]/g, "").split(" ").filter(lunr.stopWordFilter);
  if (!wordsOfTheme.length) return [];
  return sections.flatMap((section) => {
    const strengths = words.map((word) => strengthIn(this, section, word, askedStems));
    if (!strengths.some(Boolean)) return [];
    const matchData = highlightsIn(this, section, askedStems);
    // The theme lists each of its words as missing, unless it has an entry.
    const present = wordsOfTheme.filter((word) => strengths[typed.indexOf(word)] !== 0);
    for (const word of present) matchData.metadata[word] ??= {};
    // The theme also multiplies each score by this, even for a word that an introduction has in passing.
    const isIntroduction = !section.location.includes("#");
    const bonusOfTheme = 1 + (isIntroduction + present.length / wordsOfTheme.length) ** 2;
    // Having more of the words counts for more than having one of them often, and rare words count most.
    const coverage = sum(words.map((word, position) => word.rarity * strengths[position]));
    const weight = section.boost * (isIntroduction ? WEIGHT.introduction : 1);
    return { ref: section.location, score: coverage * weight / bonusOfTheme, matchData };
  });
};

/** How rare a typed word is, and what it can stand for: itself, our words for the same thing, and longer words. */
function interpret(index, word, isLast) {
  const synonyms = Object.keys(SYNONYMS)
    .filter((ours) => SYNONYMS[ours].map(stem).includes(stem(word)))
    .map(stemsOf);
  const mayBeUnfinished = isLast || !countSections(index, stem(word));
  const completions = Object.keys(mayBeUnfinished ? index.invertedIndex : {})
    .filter((term) => term.startsWith(word))
    .map((term) => ({ term, count: countSections(index, term) }))
    .sort((one, other) => other.count - one.count)
    .slice(0, MAX_COMPLETIONS);
  const meanings = [
    { stems: [stem(word)], weight: 1 },
    ...synonyms.map((stems) => ({ stems, weight: WEIGHT.synonym })),
    ...completions.map(({ term }) => ({ stems: [term], weight: WEIGHT.completion })),
  ];
  const counts = [[stem(word)], ...synonyms].map((stems) =>
    Math.min(...stems.map((term) => countSections(index, term)))
  );
  const rarity = Math.log(1 + sections.length / (sum(counts) + 2));
  return { rarity, meanings, stems: meanings.flatMap((meaning) => meaning.stems) };
}

function countSections(index, term) {
  // The index has no stop words, so "not" would count as the rarest word.
  if (term === "not") return sections.length / 4;
  const { title, text } = index.invertedIndex[term] ?? {};
  return Object.keys({ ...title, ...text }).length;
}

/** How much a section is about a word. A heading or a keyword counts most, above all if the reader typed all of it. */
function strengthIn(index, section, word, askedStems) {
  const strengthOf = (phrase) => {
    const share = phrase.filter((term) => askedStems.has(term)).length / phrase.length;
    return WEIGHT.partOfPhrase + (1 - WEIGHT.partOfPhrase) * share;
  };
  const mentionsOf = (term) => index.invertedIndex[term]?.text[section.location]?.position.length ?? 0;
  return Math.max(...word.meanings.map(({ stems, weight }) => {
    const hasWord = (phrase) => stems.every((term) => phrase.includes(term));
    const asSubject = Math.max(
      hasWord(section.pageTitle) ? WEIGHT.pageTitle : 0,
      ...section.phrases.filter(hasWord).map(strengthOf),
    );
    const mentions = Math.min(...stems.map(mentionsOf));
    return weight * (asSubject + WEIGHT.text * mentions / (mentions + 1));
  }));
}

function highlightsIn(index, section, stems) {
  const matchData = new lunr.MatchData();
  for (const term of stems) {
    for (const field of index.fields) {
      const places = index.invertedIndex[term]?.[field][section.location];
      if (places) matchData.add(term, field, places);
    }
  }
  return matchData;
}
