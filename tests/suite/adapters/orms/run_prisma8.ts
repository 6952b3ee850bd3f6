/** Prisma 8's tests, for `deno test`. */
import { ormContract } from "../contract.ts";
import { prisma8Cases } from "./prisma8_cases.ts";

ormContract("Prisma 8");
prisma8Cases();
