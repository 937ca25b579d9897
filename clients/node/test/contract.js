// The tables of the tests for Prisma 8. schema.prisma has them for Prisma 7.
import { autoincrement, defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';

export const contract = defineContract(
    { requiredCapabilities: [...postgres15, ...postgresDriver] },
    ({ field, model, type }) => ({
        models: {
            Followed: model('Followed', {
                fields: {
                    id: field.column(type.Int()).default(autoincrement()).id(),
                    client: field.column(type.String()),
                },
            }).sql({ table: 'followed' }),
            Payment: model('Payment', { fields: { id: field.column(type.String()).id() } }).sql({ table: 'payments' }),
        },
    }),
);
