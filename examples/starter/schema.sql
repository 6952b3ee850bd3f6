create table if not exists orders (
  id integer primary key generated always as identity,
  email text not null,
  cents integer not null
);

create table if not exists loyalty (
  email text primary key,
  points bigint not null
);
