/** What each application has declared, so that other processes respect it. `DeclarationRecord` describes the columns. */
export function createDeclarations(prefix: string): string {
  return `create table if not exists \`${prefix}declarations\` (
  app varchar(255) not null,
  kind varchar(32) not null,
  name varchar(255) not null,
  last_seen bigint not null,
  definition longtext not null,
  primary key (app, kind, name)
) engine = InnoDB, row_format = dynamic, character set utf8mb4, collate utf8mb4_0900_bin;
`;
}
