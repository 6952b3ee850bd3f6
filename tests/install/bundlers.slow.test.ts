import { describe } from "node:test";
import { installApplication } from "../frameworks/application.ts";
import { type Bundler, bundlesTheCommand, runsOnImportAlone } from "./bundles.ts";
import { run } from "./project.ts";

const app = await installApplication(["rolldown@1.6.0", "@libsql/client"], {});

describe("a minified bundle by Rolldown", () => {
  const flags = ["--platform=node", "--minify", "--no-codeSplitting", "--external=@libsql/client,mysql2/promise"];
  const rolldown: Bundler = (entry, output) => run(app, "node_modules/.bin/rolldown", entry, ...flags, "-o", output);
  bundlesTheCommand(app, rolldown);
  runsOnImportAlone(app, rolldown);
});

describe("a bundle by Bun", () => {
  const flags = ["--target=node", "--external=@libsql/client"];
  bundlesTheCommand(app, (entry, output) => run(app, "bun", "build", entry, ...flags, "--outfile", output));
});
