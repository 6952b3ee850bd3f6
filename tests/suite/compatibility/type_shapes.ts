/** Records the structure of exported types, and compares today's types with a recording. */
import { fileURLToPath } from "node:url";
import ts from "@typescript/typescript6";
import { entryPoints } from "./entry_points.ts";

/** A primitive, a literal, `*` (not compared), `@export` (another recorded shape), a union, or an object. */
export type Shape = string | Shape[] | ObjectShape;

interface ObjectShape {
  /** A type from outside the library, such as `Promise`, with its type arguments. */
  external?: [string, ...Shape[]];
  /** Optional members end in `?`. */
  members?: Record<string, Shape>;
  /** The values of a string index signature. */
  values?: Shape;
  calls?: { required: number; parameters: Shape[]; result: Shape }[];
}

/** Users pass these in but only the library creates them, so they may gain required members. */
const LIBRARY_MADE = new Set(
  [
    "AnyEvent",
    "AnyEventDefinition",
    "BatchContext",
    "BatchDelivery",
    "Catalogue",
    "Consumer",
    "ConsumerContext",
    "DeliveryContext",
    "EventDefinition",
    "EventInstance",
    "MessageHandler",
    "Outbox",
    "Receiver",
    "Tx",
  ].map((name) => `. type ${name}`),
);

const program = ts.createProgram(Object.values(entryPoints).map((url) => fileURLToPath(url)), {
  strict: true,
  exactOptionalPropertyTypes: true,
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.Preserve,
  lib: ["lib.esnext.d.ts", "lib.webworker.d.ts"],
  types: [],
});
const checker = program.getTypeChecker();

/** Every export, by keys such as `./postgres value postgresStorage`. A class is both a type and a value. */
const exported = new Map<string, ts.Type>();
for (const [entryPoint, url] of Object.entries(entryPoints)) {
  const module = checker.getSymbolAtLocation(program.getSourceFile(fileURLToPath(url))!)!;
  for (const alias of checker.getExportsOfModule(module)) {
    const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
    if (symbol.flags & ts.SymbolFlags.Type) {
      exported.set(`${entryPoint} type ${alias.name}`, checker.getDeclaredTypeOfSymbol(symbol));
    }
    if (symbol.flags & ts.SymbolFlags.Value) {
      exported.set(`${entryPoint} value ${alias.name}`, checker.getTypeOfSymbol(symbol));
    }
  }
}

/** The shape of every export. */
export function recordTypes(): [string, Shape][] {
  const identity = (type: ts.Type) => {
    const isNamed = type.symbol?.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.Class);
    const symbol = type.aliasSymbol ?? (isNamed ? type.symbol : undefined);
    // Unrelated types share platform aliases such as `Readonly`.
    return symbol && !isExternal(symbol) ? symbol : type;
  };
  const keys = new Map(
    [...exported].reverse().filter(([key]) => key.includes(" type ")).map(([key, type]) => [identity(type), key]),
  );

  function shapeOf(type: ts.Type, parents: ts.Type[]): Shape {
    if (isOpaque(type)) return "*";
    const key = keys.get(identity(type));
    if (key && parents.length > 0) return `@${key}`;
    if (parents.includes(type)) return "*";
    const child = (inner: ts.Type) => shapeOf(inner, [...parents, type]);
    if (type.isUnion()) return type.types.map(child);
    if (!isObject(type)) return checker.typeToString(type);
    const external = externalName(type);
    if (external) return { external: [external, ...typeArguments(type).map(child)] };
    const members = membersOf(type).map((
      member,
    ) => [member.name + (isOptional(member) ? "?" : ""), child(checker.getTypeOfSymbol(member))]);
    const calls = callsOf(type).map(({ required, parameters, result }) => ({
      required,
      parameters: parameters.map(child),
      result: child(result),
    }));
    const values = type.getStringIndexType();
    return {
      ...(values && { values: child(values) }),
      ...(members.length > 0 && { members: Object.fromEntries(members) }),
      ...(calls.length > 0 && { calls }),
    };
  }
  return [...exported].map(([key, type]) => [key, shapeOf(type, [])]);
}

/** One line for each change that would stop a program written against the recording from compiling. */
export function breakingChanges(released: ReadonlyMap<string, Shape>): string[] {
  const compared = new Map<string, Map<ts.Type, string[]>>();

  function compareExport(key: string, type: ts.Type, isInput: boolean): string[] {
    const cacheKey = `${key} ${isInput}`;
    const results = compared.get(cacheKey) ?? new Map<ts.Type, string[]>();
    compared.set(cacheKey, results);
    if (!results.has(type)) {
      results.set(type, []); // Ends the recursion of self-referring types.
      results.set(type, [...new Set(compare(released.get(key)!, type, key, isInput))]);
    }
    return results.get(type)!;
  }

  /** `isInput` means that users supply the value. It flips at each parameter list. */
  function compare(shape: Shape, type: ts.Type, path: string, isInput: boolean): string[] {
    if (shape === "*" || isOpaque(type)) return [];
    if (typeof shape === "string" && shape.startsWith("@")) {
      return compareExport(shape.slice(1), type, isInput && !LIBRARY_MADE.has(shape.slice(1)));
    }
    if (Array.isArray(shape)) return shape.flatMap((variant) => compare(variant, type, path, isInput));
    const variants = type.isUnion() ? type.types : [type];
    if (typeof shape === "string") {
      if (!isInput && ["void", "undefined", "null"].includes(shape)) return [];
      return variants.some((one) => isOpaque(one) || !isObject(one) && checker.typeToString(one) === shape)
        ? []
        : [`${path} no longer includes ${shape}`];
    }
    return closest(path, variants.filter(isObject).map((one) => compareObject(shape, one, path, isInput))) ??
      [`${path} is no longer an object`];
  }

  function compareObject(shape: ObjectShape, type: ts.Type, path: string, isInput: boolean): string[] {
    if (shape.external) {
      const [name, ...parameters] = shape.external;
      if (externalName(type) !== name) return [`${path} is no longer ${name}`];
      return typeArguments(type).flatMap((one, index) => compare(parameters[index] ?? "*", one, path, isInput));
    }
    const problems: string[] = [];
    const { members = {}, calls = [] } = shape;
    for (const [key, expected] of Object.entries(members)) {
      const name = key.replace(/\?$/, "");
      const member = type.getProperty(name);
      if (!member) problems.push(`${path}.${name} is gone`);
      else if (!isInput && key === name && isOptional(member)) problems.push(`${path}.${name} became optional`);
      else problems.push(...compare(expected, checker.getTypeOfSymbol(member), `${path}.${name}`, isInput));
    }
    for (const member of isInput ? membersOf(type) : []) {
      if (!isOptional(member) && !Object.hasOwn(members, member.name)) {
        problems.push(`${path}.${member.name} is newly required; make it optional`);
      }
    }
    if (shape.values) {
      const values = type.getStringIndexType();
      problems.push(...values ? compare(shape.values, values, `${path}[key]`, isInput) : [`${path}[key] is gone`]);
    }
    for (const call of calls) {
      const overloads = callsOf(type).map(({ required, parameters, result }) => [
        ...(!isInput && required > call.required ? [`${path} requires more arguments`] : []),
        ...call.parameters.flatMap((expected, index) => {
          const at = `${path}(argument ${index + 1})`;
          return parameters[index] ? compare(expected, parameters[index], at, !isInput) : [`${at} is gone`];
        }),
        ...compare(call.result, result, `${path}()`, isInput),
      ]);
      problems.push(...closest(path, overloads) ?? [`${path} is no longer callable`]);
    }
    return problems;
  }

  const problems = [...released.keys()].flatMap((key) => {
    const type = exported.get(key);
    return type ? compareExport(key, type, / type \w+Options$/.test(key)) : [`${key} is no longer exported`];
  });
  return [...new Set(problems)];
}

/** The problems of the union variant or overload that matches best. */
function closest(path: string, candidates: string[][]): string[] | undefined {
  const direct = (problems: string[]) => problems.filter((problem) => problem.startsWith(path)).length;
  return candidates.sort((a, b) => direct(a) - direct(b) || a.length - b.length)[0];
}

function isOpaque(type: ts.Type): boolean {
  if (type.isIntersection()) return type.types.some(isOpaque);
  return (type.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.Never | ts.TypeFlags.Instantiable)) !==
    0;
}

function isObject(type: ts.Type): boolean {
  return (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0;
}

function isOptional(member: ts.Symbol): boolean {
  return (member.flags & ts.SymbolFlags.Optional) !== 0;
}

function isExternal(symbol: ts.Symbol): boolean {
  return symbol.declarations?.[0]?.getSourceFile().isDeclarationFile ?? false;
}

function externalName(type: ts.Type): string | undefined {
  if (checker.isArrayType(type) || checker.isTupleType(type)) return "Array";
  const symbol = type.getSymbol();
  return symbol && symbol.name !== "__type" && isExternal(symbol) ? symbol.name : undefined;
}

function typeArguments(type: ts.Type): readonly ts.Type[] {
  const reference = type as ts.TypeReference;
  if (!(reference.objectFlags & ts.ObjectFlags.Reference)) return [];
  return checker.getTypeArguments(reference).slice(0, reference.target.typeParameters?.length ?? 0);
}

/** Omits private and symbol-keyed members, and those inherited from platform classes. */
function membersOf(type: ts.Type): ts.Symbol[] {
  return type.getProperties().filter((member) =>
    !/^(#|__@|prototype$)/.test(member.name) && !isExternal(member) &&
    !(member.valueDeclaration && ts.getCombinedModifierFlags(member.valueDeclaration) & ts.ModifierFlags.Private)
  );
}

function callsOf(type: ts.Type): { required: number; parameters: ts.Type[]; result: ts.Type }[] {
  return [...type.getCallSignatures(), ...type.getConstructSignatures()].map((signature) => ({
    required:
      signature.parameters.filter(({ valueDeclaration: node }) =>
        node && ts.isParameter(node) && !node.dotDotDotToken && !checker.isOptionalParameter(node)
      ).length,
    parameters: signature.parameters.map((parameter) => checker.getTypeOfSymbol(parameter)),
    result: signature.getReturnType(),
  }));
}
