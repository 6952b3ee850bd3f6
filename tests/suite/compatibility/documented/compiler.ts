import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import ts from "@typescript/typescript6";
import type { Example } from "../../../support/doc_examples.ts";

export interface Export {
  readonly symbol: ts.Symbol;
  /** False for a class that is exported only as a type. */
  readonly isValue: boolean;
}

/** One version of the library, as the compiler sees it. */
export interface Compiled {
  readonly checker: ts.TypeChecker;
  /** The exports of each entry point, by the specifier that imports it. */
  readonly entryPoints: ReadonlyMap<string, ReadonlyMap<string, Export>>;
  errorsOf(example: Example): readonly ts.Diagnostic[];
}

/** Both versions use the same packages, whose declarations take most of the time to parse. */
const declarations = new Map<string, ts.SourceFile | undefined>();

/** Compiles the library in `folder` together with the examples, which exist only in memory. */
export function compile(folder: string, examples: readonly Example[]): Compiled {
  const { name, exports } = JSON.parse(readFileSync(join(folder, "deno.json"), "utf8"));
  const entries = Object.entries<string>(exports)
    .map(([entry, path]) => [posix.join(name, entry), join(folder, path)] as const);
  const options: ts.CompilerOptions = {
    strict: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
    moduleDetection: ts.ModuleDetectionKind.Force,
    typeRoots: [join(folder, "node_modules/@types")],
    types: ["node"],
    paths: Object.fromEntries(entries.map(([specifier, path]) => [specifier, [path]])),
  };

  // The files of a page import each other. Where a page shows a name twice, they import the first.
  const files = new Map<string, Example>();
  for (const [index, example] of examples.entries()) {
    const page = join(folder, "pages", example.title.split(":")[0]!);
    const named = example.file && join(page, example.file);
    files.set(
      named && !files.has(named) ? named : join(page, posix.dirname(example.file ?? ""), `${index}.ts`),
      example,
    );
  }
  const host = ts.createCompilerHost(options);
  host.readFile = (path) => files.get(path)?.code ?? ts.sys.readFile(path);
  host.fileExists = (path) => files.has(path) || ts.sys.fileExists(path);
  host.directoryExists = (path) => path.startsWith(join(folder, "pages")) || ts.sys.directoryExists(path);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  const parse = host.getSourceFile;
  host.getSourceFile = (path, ...rest) => {
    if (!path.includes("/node_modules/")) return parse(path, ...rest);
    if (!declarations.has(path)) declarations.set(path, parse(path, ...rest));
    return declarations.get(path);
  };

  const program = ts.createProgram([...entries.map(([, path]) => path), ...files.keys()], options, host);
  const checker = program.getTypeChecker();
  function exportsOf(path: string): Map<string, Export> {
    const module = checker.getSymbolAtLocation(program.getSourceFile(path)!)!;
    return new Map(
      checker.getExportsOfModule(module).map((one) => [one.name, {
        symbol: one.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one,
        isValue: checker.getTypeOfSymbol(module).getProperty(one.name) !== undefined,
      }]),
    );
  }
  const paths = new Map([...files].map(([path, example]) => [example, path]));
  return {
    checker,
    entryPoints: new Map(entries.map(([specifier, path]) => [specifier, exportsOf(path)])),
    errorsOf: (example) => program.getSemanticDiagnostics(program.getSourceFile(paths.get(example)!)),
  };
}
