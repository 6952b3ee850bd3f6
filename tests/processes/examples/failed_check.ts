import { check, highlight, showHighlightsOnly, step, summarize } from "../../../examples/checks.ts";

showHighlightsOnly();
step("Numbers", "numbers.ts");
highlight("one is one", true, "not shown");
check("two is two", true);
check("one is two", false, { one: 1 });
summarize();
