import { type Phase, reclaimingFor, type Sample, type Soak } from "./sample.ts";

const WIDTH = 900;
const PANEL = 150;
const LEFT = 80;
const RIGHT = 20;
const TOP = 76;
const GAP = 40;
const COLOURS: Record<Phase, string> = { plain: "#2563eb", held: "#d97706", reclaimed: "#059669" };

interface Panel {
  readonly title: string;
  readonly of: (sample: Sample) => number | null;
}

const PANELS: readonly Panel[] = [
  { title: "deliveries per second", of: ({ delivered }) => delivered },
  { title: "fire to handler start, 99th percentile of each second, ms", of: ({ latencyP99Ms }) => latencyP99Ms },
  { title: "relay memory, MB", of: ({ relayMegabytes }) => relayMegabytes },
  { title: "tables and indexes, MB", of: ({ tableMegabytes }) => tableMegabytes },
  { title: "dead rows", of: ({ bloat }) => bloat },
];

/** Draws one panel per figure and one line per phase, shading the period of the open transaction. */
export function drawSoak(soak: Soak, held: readonly [from: number, to: number]): string {
  const height = TOP + PANELS.length * (PANEL + GAP) + 20;
  const seconds = soak.minutes * 60;
  const end = seconds + reclaimingFor(seconds);
  const x = (at: number) => LEFT + (WIDTH - LEFT - RIGHT) * Math.min(1, at / end);
  const begins: Record<Phase, number> = { plain: 0, held: 0, reclaimed: seconds };
  const text = (x: number, y: number, size: number, what: string, more = "") =>
    `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" font-size="${size}" fill="#111827" ${more}>${what}</text>`;

  const panels = PANELS.map(({ title, of }, i) => {
    const top = TOP + i * (PANEL + GAP) + 20;
    const values = Object.values(soak.phases).flat().map((sample) => of(sample) ?? 0);
    const most = roundUp(Math.max(1, ...values));
    const y = (value: number) => top + PANEL - PANEL * Math.min(1, value / most);
    const lines = (Object.entries(soak.phases) as [Phase, readonly Sample[]][]).map(([phase, samples]) => {
      const points = samples.flatMap((sample) => {
        const value = of(sample);
        return value === null ? [] : [`${x(begins[phase] + sample.at).toFixed(1)},${y(value).toFixed(1)}`];
      });
      return `<polyline points="${points.join(" ")}" fill="none" stroke="${COLOURS[phase]}" stroke-width="1.2"/>`;
    });
    return [
      `<rect x="${LEFT}" y="${top}" width="${
        WIDTH - LEFT - RIGHT
      }" height="${PANEL}" fill="#f9fafb" stroke="#d1d5db"/>`,
      `<rect x="${x(held[0]).toFixed(1)}" y="${top}" width="${(x(held[1]) - x(held[0])).toFixed(1)}" ` +
      `height="${PANEL}" fill="${COLOURS.held}" opacity="0.08"/>`,
      text(LEFT, top - 6, 13, title, `font-weight="600"`),
      text(LEFT - 8, top + 12, 11, most.toLocaleString("en"), `text-anchor="end"`),
      text(LEFT - 8, top + PANEL, 11, "0", `text-anchor="end"`),
      ...lines,
    ].join("\n");
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" font-family="system-ui, sans-serif">`,
    `<rect width="100%" height="100%" fill="#ffffff"/>`,
    text(
      LEFT,
      24,
      16,
      `Up to ${soak.rate.toLocaleString("en")} events per second, fired, delivered and pruned`,
      'font-weight="700"',
    ),
    text(LEFT, 44, 12, `${soak.runtime}, ${soak.date}, ${soak.minutes} minutes each`),
    text(WIDTH - RIGHT, 24, 12, "plain", `text-anchor="end" style="fill:${COLOURS.plain}"`),
    text(
      WIDTH - RIGHT,
      44,
      12,
      "transaction held open in the shaded period",
      `text-anchor="end" style="fill:${COLOURS.held}"`,
    ),
    text(WIDTH - RIGHT, 62, 12, "then vacuumed and reindexed", `text-anchor="end" style="fill:${COLOURS.reclaimed}"`),
    ...panels,
    text(LEFT, height - 14, 11, "0"),
    text(x(seconds), height - 14, 11, `${soak.minutes} min`, `text-anchor="end"`),
    "</svg>\n",
  ].join("\n");
}

/** Rounds up to 1, 2 or 5 times a power of ten. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value)!;
}
