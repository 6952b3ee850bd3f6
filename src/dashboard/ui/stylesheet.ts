import { DELIVERY_ACTION_LABELS } from "./delivery_actions.ts";

/** Matches the buttons that apply to none of the selected deliveries. A browser without `:has` shows them all. */
const INAPPLICABLE_BUTTONS = Object.keys(DELIVERY_ACTION_LABELS)
  .map((action) => `form:not(:has([data-actions~=${action}]:checked)) .actions [value=${action}]`).join(",\n");

/** The stylesheet. A tone class sets a readable text colour, and a brighter `--fill` for shapes. */
export const STYLESHEET = `
:root {
  color-scheme: light dark;
  --page: light-dark(#f6f7f9, #0d1017);
  --surface: light-dark(#fff, #151a23);
  --inset: light-dark(#f6f7f9, #10141c);
  --border: light-dark(#e2e5eb, #29303e);
  --text: light-dark(#161b26, #e7eaf0);
  --muted: light-dark(#606a7c, #98a2b5);
  --accent: light-dark(#424dd0, #9da8ff);
  --danger: light-dark(#be233b, #ff8d9b);
  --gutter: max(16px, (100% - 1200px) / 2);
}
.good { color: light-dark(#08734b, #5bd6a0); --fill: #34b982; }
.info { color: var(--accent); --fill: #7c88f0; }
.warn { color: light-dark(#995406, #f5bb5c); --fill: #f0a732; }
.bad { color: var(--danger); --fill: #ec5369; }
.held { color: light-dark(#7637c2, #c9a2ff); --fill: #a572ed; }
.quiet { color: var(--muted); --fill: #98a2b5; }
.muted { color: var(--muted); font-weight: 400; }

/* Elements */
* { box-sizing: border-box; margin: 0; min-width: 0; }
[hidden] { display: none !important; }
body { background: var(--page); color: var(--text); font: 14px/1.5 Inter, system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { font-size: 24px; font-weight: 650; letter-spacing: -.02em; margin-bottom: 2px; }
h2, h3, h4, strong { font-size: 14px; font-weight: 600; }
a { color: var(--accent); font-weight: 500; text-decoration: none; }
a:hover { text-decoration: underline; }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
#content { outline: none; }
code, pre { font: 12.5px/1.6 ui-monospace, SFMono-Regular, Menlo, Consolas, monospace; }
a, code, span, strong, time { unicode-bidi: isolate; }
pre, code, #problem { white-space: pre-wrap; }
time { white-space: nowrap; }
summary { cursor: pointer; }
label { display: grid; gap: 5px; font-weight: 500; }
input, select, button, .button {
  height: 34px; padding: 0 12px; border: 1px solid var(--border); border-radius: 7px;
  background: var(--surface); color: var(--text); font: inherit;
}
input, select { width: 100%; background: var(--inset); font-weight: 400; }
[type=checkbox] { flex: none; width: 16px; height: 16px; accent-color: #4f5be0; cursor: pointer; }
[aria-invalid] { border-color: var(--danger); }
::placeholder { color: var(--muted); }
button, .button { display: inline-flex; flex: none; align-items: center; justify-content: center; font-weight: 500; white-space: nowrap; cursor: pointer; }
button:hover, .button:hover { border-color: var(--muted); text-decoration: none; }
.primary, .danger { background: #4f5be0; border-color: transparent; color: #fff; }
.danger { background: #c92a43; }
.button.bad { color: var(--danger); }

/* Layout */
.skip { position: absolute; top: -60px; left: 12px; }
.skip:focus { top: 12px; }
.top { display: flex; align-items: center; gap: 10px 20px; min-height: 58px; padding: 10px var(--gutter); background: var(--surface); border-bottom: 1px solid var(--border); }
.brand { display: flex; align-items: center; gap: 9px; color: inherit; font-size: 16px; font-weight: 650; }
.top a:hover { color: var(--text); text-decoration: none; }
nav { display: flex; flex: none; gap: 2px; margin-right: auto; }
nav a { padding: 6px 12px; border-radius: 7px; color: var(--muted); white-space: nowrap; }
nav [aria-current=page] { background: #7c88f020; color: var(--accent); }
[role=search] { flex: 0 1 250px; }
.session { min-height: 40px; }
#live { --fill: #34b982; }
#live.held { --fill: var(--muted); color: var(--muted); }
#live:disabled { --fill: var(--muted); opacity: .45; pointer-events: none; }
#live:enabled[aria-pressed=false] { --fill: var(--muted); text-decoration: line-through; }
main { padding: 26px var(--gutter) 40px; }
main.dialog { max-width: 520px; margin: 5vh auto; padding-inline: 16px; }
.stack { display: grid; gap: 16px; align-content: start; }
.row { display: flex; flex-wrap: wrap; align-items: center; gap: 6px 12px; }
.row:empty { display: none; }
.spread { justify-content: space-between; gap: 12px; }
.columns { display: grid; grid-template-columns: 3fr 2fr; gap: 16px; }
.padded { padding: 16px 20px; }

/* Components */
.card { background: var(--surface); border: 1px solid var(--border); border-radius: 10px; box-shadow: 0 1px 2px #0000000a; overflow: hidden; }
.card > header { display: flex; flex-wrap: wrap; align-items: center; justify-content: space-between; gap: 4px 12px; padding: 12px 20px; border-bottom: 1px solid var(--border); font-size: 12.5px; }
.card > header:last-child { border-bottom: 0; }
.card > header .button { margin-block: -7px; }
.badge, .key { display: inline-flex; align-items: center; gap: 6px; }
.badge::before, .key::before { content: ""; flex: none; width: 7px; height: 7px; border-radius: 50%; background: var(--fill); }
.badge, .banner { background: color-mix(in srgb, var(--fill) 12%, var(--surface)); }
.badge { padding: 2px 9px; border-radius: 12px; font-size: 12px; font-weight: 500; }
.banner { display: flex; align-items: center; justify-content: space-between; gap: 12px; padding: 10px 20px; border: 1px solid color-mix(in srgb, var(--fill) 35%, var(--surface)); border-radius: 10px; }
.empty { display: grid; gap: 2px; padding: 36px 20px; color: var(--muted); text-align: center; }
.note { color: var(--muted); font-size: 13px; }
.card > .note { padding: 10px 20px; border-top: 1px solid var(--border); }
.stats { display: grid; grid-template-columns: 1.8fr repeat(4, 1fr); gap: 1px; background: var(--border); }
.stats section { padding: 16px 20px; background: var(--surface); }
.stats section:first-child { background: color-mix(in srgb, #7c88f0 8%, var(--surface)); }
.stats h2, .stats p { color: var(--muted); font-size: 13px; }
.stats h2 { font-weight: 500; }
.stats strong { font-size: 30px; letter-spacing: -.02em; }
.stats strong a { font-weight: inherit; }
.facts { display: grid; grid-template-columns: max-content 1fr; align-items: baseline; gap: 8px 24px; }
.card:not(.padded) > .facts { padding: 16px 20px; }
dt { color: var(--muted); }
dt::first-letter { text-transform: uppercase; }
.banner > a { flex: none; }
.filters { display: grid; grid-template-columns: repeat(5, 1fr); align-items: end; gap: 12px; }
.filters:where(:has(> label:nth-of-type(5):last-of-type)) { grid-template-columns: repeat(5, 1fr) auto; }
#filters > summary { padding: 10px 20px; outline-offset: -2px; }
.chip { display: inline-block; margin: 2px 0 2px 6px; padding: 0 9px; border-radius: 10px; background: #7c88f020; color: var(--accent); font-size: 13px; }
.filters > .banner { grid-column: 1 / -1; }
.detail { display: grid; gap: 6px; }
.detail ul { padding-left: 18px; color: var(--muted); }
.remainder { display: grid; gap: 6px; padding: 10px 12px; border: 1px solid var(--border); border-radius: 7px; }
.remainder > :not(:has(*)):not(p) { display: none; }
.detail pre { max-height: 240px; overflow-y: auto; }
.toolbar { min-height: 34px; font-size: 14px; }
.card > header .toolbar .button { margin-block: 0; }
.actions { gap: 8px; }
${INAPPLICABLE_BUTTONS} { display: none; }
form:not(:has([data-actions]:not([data-actions=""]):checked)) .actions { display: none; }
form:has([data-actions]:checked) .hint { display: none; }
.check { display: none; align-items: center; gap: 8px; font-weight: 400; }
.script .check { display: flex; }
.counts a { padding: 5px 11px; border: 1px solid var(--border); border-radius: 16px; background: var(--surface); color: var(--muted); }
.counts a:hover, .counts [aria-current] { border-color: var(--accent); color: var(--text); text-decoration: none; }
.counts { gap: 8px; }
.pick { display: flex; gap: 12px; }
.pick > input { margin-top: 3px; }
.excerpt { display: -webkit-box; overflow: hidden; -webkit-box-orient: vertical; -webkit-line-clamp: 2; }
h3 + .note { margin-top: 4px; }

/* Tables and charts */
.scroll { overflow-x: auto; }
table { width: 100%; border-collapse: collapse; }
th, td { padding: 10px 12px; text-align: left; }
th { padding-block: 7px; background: var(--inset); color: var(--muted); font-size: 12px; font-weight: 500; }
td { border-top: 1px solid var(--border); }
tr > :first-child { padding-left: 20px; }
tr > :last-child { padding-right: 20px; }
tbody tr:hover { background: var(--inset); }
th, td .badge, .number { white-space: nowrap; }
/* Without its own minimum width, a name would break anywhere to make room for a long error. */
.name { display: block; width: max-content; max-width: 20vw; }
.number { text-align: right; font-variant-numeric: tabular-nums; }
figure { display: grid; grid-template-columns: auto 1fr; column-gap: 8px; padding: 20px 20px 10px; }
figure .bars { border-top: 1px solid var(--border); background: linear-gradient(var(--border) 0 0) center / 100% 1px no-repeat; }
.scale { display: grid; align-content: space-between; margin-block: -6px; color: var(--muted); font-size: 12px; line-height: 1; text-align: right; }
figcaption { grid-column: 2; display: flex; gap: 8px; justify-content: space-between; margin-top: 6px; color: var(--muted); font-size: 12px; }
figcaption > :nth-child(odd) { flex: none; }
figcaption > :nth-child(even) { text-align: center; }
.bars { display: block; width: 100%; height: 96px; border-bottom: 1px solid var(--border); }
.bars path { fill: var(--fill); }
td .bars { width: 160px; height: 22px; margin-left: auto; }

/* Errors, attempts and causation */
.item { display: grid; gap: 10px; padding: 16px 20px; }
.item + .item { border-top: 1px solid var(--border); }
.item > pre, .detail pre, .trace { padding: 10px 12px; border: 1px solid var(--border); border-radius: 7px; background: var(--inset); }
.timeline { padding: 0 0 0 4px; list-style: none; font-size: 13px; }
.timeline li { position: relative; padding: 0 0 10px 18px; color: inherit; }
.timeline li:last-child { padding-bottom: 0; }
.timeline li::before { content: ""; position: absolute; top: 6px; left: -4px; width: 9px; height: 9px; border-radius: 50%; background: var(--fill); }
.timeline li:not(:last-child)::after { content: ""; position: absolute; top: 18px; bottom: -3px; left: 0; border-left: 1px solid var(--border); }
.trace { margin-top: 6px; }
.trace summary { color: var(--accent); font: 12.5px/1.6 ui-monospace, monospace; white-space: pre; list-style: none; }
.trace summary:hover { text-decoration: underline; }
.tree { padding: 0; list-style: none; }
.tree li { position: relative; padding-top: 12px; }
.tree .indented { margin-left: min(20px, 2vw); }
.indented > li { padding-left: min(24px, 3vw); }
.indented > li::before, .indented > li:not(:last-child)::after { content: ""; position: absolute; top: 0; left: 0; height: 100%; border-left: 1px solid var(--muted); }
.indented > li::before { width: min(24px, 3vw); height: 40px; border-bottom: 1px solid var(--muted); border-bottom-left-radius: 8px; }

/* A wide screen has room for the filters. A browser that cannot open them from here collapses them, as on a phone. */
@supports selector(::details-content) {
  @media (min-width: 901px) {
    #filters > summary { display: none; }
    #filters::details-content { content-visibility: visible; }
  }
}
@media (max-width: 1180px) {
  .top { flex-wrap: wrap; justify-content: space-between; }
  nav, [role=search] { order: 1; flex: 1 1 260px; }
  nav { flex: 1 1 60%; }
  nav a { flex: 1; padding: 9px; text-align: center; }
}
@media (max-width: 600px) {
  nav { display: grid; grid-template-columns: repeat(3, 1fr); flex-basis: 100%; }
  .top, .session { column-gap: 8px; }
  .script .hint { display: none; }
  /* The totals and banners can fill a phone's screen several times over. */
  #content > header, .leading { order: -1; }
}
@media (max-width: 900px) {
  input, select, button, .button { height: 40px; }
  input, select { font-size: 16px; }
  [type=checkbox] { width: 24px; height: 24px; }
  .columns { grid-template-columns: 1fr; }
  .stats, .filters { grid-template-columns: 1fr 1fr; }
  .stats section:first-child { grid-column: 1 / -1; }
  .stats strong { font-size: 24px; }
  .stats section { padding-block: 10px; }
  .filters ::placeholder { font-size: 12px; }
  /* At the bottom of the screen, the actions stay in reach, and do not move the rows when they appear. */
  .actions { position: fixed; inset: auto 0 0; z-index: 1; padding: 10px 16px; border-top: 1px solid var(--border); background: var(--surface); }
  .actions .button { flex: 1 1 30%; }
  html:has(.actions) { padding-bottom: 70px; scroll-padding-bottom: 110px; }
  .wide { display: none; }
  th, td { padding-inline: 6px 10px; }
}
`;
