import type { Theme } from "vitepress";
import DefaultTheme from "vitepress/theme";
import { ranking } from "../search/ranking.ts";
import EventPath from "./event_path.vue";
import MermaidDiagram from "./mermaid_diagram.vue";
import "./examples.css";
import "./home.css";
import "./style.css";

export default {
  extends: DefaultTheme,
  enhanceApp({ app, siteData }): void {
    app.component("EventPath", EventPath).component("MermaidDiagram", MermaidDiagram);
    // Functions in the configuration reach the browser as text, without their imports. The theme's are bundled.
    siteData.value.themeConfig.search.options.miniSearch = { searchOptions: ranking };
  },
} satisfies Theme;
